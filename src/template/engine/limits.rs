//! Resource limits of templates. Exceeding one ends the rendering with an error that names it.

/// The capacity of the cache of parsed template strings. It is meant to hold all strings of a large configuration. More
/// strings appear only when a file such as a `url_file` changes.
pub const PARSED_MAX: usize = 16_384;
/// The maximum nesting depth of blocks and parentheses in one template.
pub const NESTING_MAX: usize = 100;
/// The maximum nesting depth of ranges in an HTML template. It is low, because the escaper visits each range's body
/// twice.
pub const HTML_RANGE_NESTING_MAX: usize = 10;
/// The maximum number of template copies that are made to work around a limitation of the HTML escaper `gotmpl`. A
/// template call or escaping function inside both a `range` and an HTML tag needs a copy, and each copy repeats the
/// escaper's analysis.
pub const HTML_COPIES_MAX: usize = 500;
/// The maximum depth of template calls, counting the blocks around them.
pub const DEPTH_MAX: usize = 10_000;
/// The maximum depth of template calls in an HTML template. It stays below 200, at which the escaping crate `gotmpl`
/// stops its recursion.
pub const HTML_DEPTH_MAX: usize = 150;
/// The maximum depth of nested template calls and blocks in an HTML template. It is checked before the escaping
/// analysis, which recurses that deep.
pub const HTML_CHAIN_MAX: usize = 300;
pub const HTML_ANALYSIS_STACK_BYTES: usize = 64 << 20;
/// The maximum number of steps in one rendering, such as tree nodes visited and list elements copied. A mail about
/// 10,000 alerts takes about two million. The limit is lower in tests, which run unoptimised.
pub const STEPS_MAX: u64 = if cfg!(test) { 1_000_000 } else { 10_000_000 };
/// The number of execution steps (a few milliseconds of work) after which a rendering counts as blocking work, so that
/// it does not hold up the async runtime's other tasks.
pub const QUICK_STEPS: u64 = 20_000;
/// The maximum total number of bytes that functions return and actions print in one rendering.
pub const BYTES_MAX: u64 = if cfg!(test) { 32 << 20 } else { 256 << 20 };
/// The maximum size of a template function's result, and of a template's whole output.
pub const TEXT_BYTES_MAX: usize = if cfg!(test) { 8 << 20 } else { 32 << 20 };
/// The size up to which `toJson` keeps its result whole for another function or a variable, even if the template's
/// output is cut at a smaller size. A function such as `trunc` may still make the result fit.
pub const PASSED_JSON_BYTES: usize = 1 << 20;
/// The maximum number of pieces that a template function may split one text into. A piece takes far more memory than
/// the separator that it replaces.
pub const PIECES_MAX: usize = 100_000;
/// The maximum nesting depth of lists and maps.
pub const VALUE_DEPTH_MAX: u16 = 100;
/// The maximum length of a chain of route labels that refer to each other.
pub const ROUTE_LABEL_DEPTH_MAX: usize = 16;
