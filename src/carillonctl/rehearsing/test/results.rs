//! The results of test files, as `-o json` prints them.

#[derive(serde::Serialize)]
pub struct Suite {
    pub file: String,
    #[serde(rename = "tests")]
    pub cases: Vec<Case>,
}

#[derive(serde::Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Case {
    pub name: String,
    pub line: Option<u32>,
    pub config_file: Option<String>,
    #[serde(flatten)]
    pub verdict: Verdict,
}

#[derive(serde::Serialize)]
#[serde(tag = "result", content = "reason", rename_all = "lowercase")]
pub enum Verdict {
    Passed,
    Failed(String),
    /// The test could not be run, because its definition or its configuration is invalid.
    Error(String),
}
