//! Resource limits of templates. Exceeding one ends the rendering with an error that names it.

/// Size of the cache of parsed configured strings. It is meant to hold all of a large configuration; only strings from
/// files that change, such as `url_file`, add to those.
pub const PARSED_MAX: usize = 16_384;
/// Nesting of blocks and parentheses in one template.
pub const NESTING_MAX: usize = 100;
/// Nesting of ranges in HTML templates: the escaper visits a range's body twice.
pub const HTML_RANGE_NESTING_MAX: usize = 10;
/// Calls and escapers within both a range and a tag. Each costs one more analysis.
pub const HTML_COPIES_MAX: usize = 500;
/// Depth of template calls, counting the blocks around them.
pub const DEPTH_MAX: usize = 10_000;
/// The same for HTML, where `gotmpl` recurses and stops at 200.
pub const HTML_DEPTH_MAX: usize = 150;
/// Depth of templates and blocks that the HTML analysis follows, and its stack size.
pub const HTML_CHAIN_MAX: usize = 300;
pub const HTML_ANALYSIS_STACK_BYTES: usize = 64 << 20;
/// Tree nodes visited, list elements copied and the like, in one rendering. A mail about 10,000 alerts takes
/// about two million. Fewer in tests, which run unoptimised.
pub const STEPS_MAX: u64 = if cfg!(test) { 1_000_000 } else { 10_000_000 };
/// A few milliseconds of work. Longer renderings continue off the runtime's worker threads.
pub const QUICK_STEPS: u64 = 20_000;
/// Bytes of text returned by functions or printed, in one rendering.
pub const BYTES_MAX: u64 = if cfg!(test) { 32 << 20 } else { 256 << 20 };
/// The longest text a function may return, and the longest output.
pub const TEXT_BYTES_MAX: usize = if cfg!(test) { 8 << 20 } else { 32 << 20 };
/// The JSON that `toJson` may hand to a function or variable even if the rendered text has less room.
pub const PASSED_JSON_BYTES: usize = 1 << 20;
/// The pieces that one text may be split into. Each takes far more memory than its separator did.
pub const PIECES_MAX: usize = 100_000;
/// Nesting of lists and maps.
pub const VALUE_DEPTH_MAX: u16 = 100;
/// Depth of route labels that refer to each other.
pub const ROUTE_LABEL_DEPTH_MAX: usize = 16;
