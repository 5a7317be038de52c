//! Resource limits of templates. Exceeding one ends the rendering with an error that names it.

/// The capacity of the cache of parsed template strings. It is meant to hold all strings of a large configuration. Only
/// strings from files that change, such as `url_file`, add to those.
pub const PARSED_MAX: usize = 16_384;
/// The maximum nesting depth of blocks and parentheses in one template.
pub const NESTING_MAX: usize = 100;
/// The maximum nesting depth of ranges in an HTML template. It is low, because the escaper visits each range's body
/// twice.
pub const HTML_RANGE_NESTING_MAX: usize = 10;
/// The maximum number of template copies that the HTML analysis may need. A copy is needed for a call or escaper inside
/// both a range and a tag, and each costs one more analysis.
pub const HTML_COPIES_MAX: usize = 500;
/// The maximum depth of template calls, counting the blocks around them.
pub const DEPTH_MAX: usize = 10_000;
/// The maximum depth of template calls in HTML, where `gotmpl` recurses and stops at 200.
pub const HTML_DEPTH_MAX: usize = 150;
/// The maximum depth of templates and blocks that the HTML analysis follows.
pub const HTML_CHAIN_MAX: usize = 300;
pub const HTML_ANALYSIS_STACK_BYTES: usize = 64 << 20;
/// The maximum number of steps in one rendering, such as tree nodes visited and list elements copied. A mail about
/// 10,000 alerts takes about two million. The limit is lower in tests, which run unoptimised.
pub const STEPS_MAX: u64 = if cfg!(test) { 1_000_000 } else { 10_000_000 };
/// The number of steps, a few milliseconds of work, after which a rendering continues off the runtime's worker threads.
pub const QUICK_STEPS: u64 = 20_000;
/// The maximum total number of bytes that functions return and actions print in one rendering.
pub const BYTES_MAX: u64 = if cfg!(test) { 32 << 20 } else { 256 << 20 };
/// The longest text a function may return, and the longest output.
pub const TEXT_BYTES_MAX: usize = if cfg!(test) { 8 << 20 } else { 32 << 20 };
/// The number of bytes of JSON that `toJson` may pass to a function or variable, even if the output's limit is lower.
pub const PASSED_JSON_BYTES: usize = 1 << 20;
/// The maximum number of pieces that one text may be split into. Each takes far more memory than its separator did.
pub const PIECES_MAX: usize = 100_000;
/// The maximum nesting depth of lists and maps.
pub const VALUE_DEPTH_MAX: u16 = 100;
/// The maximum length of a chain of route labels that refer to each other.
pub const ROUTE_LABEL_DEPTH_MAX: usize = 16;
