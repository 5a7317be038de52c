//! The files for an installation of the Prometheus operator: a shadow's pod, and the script for the cluster's secret.

use std::{fs, path::Path, process::Command};

use super::{deploy, options, yaml};

pub const FILES: &[&str] = &["kubernetes/cluster-secret", "kubernetes/shadow.yaml"];

/// Stands in for `kubectl`. It keeps the Secret in the file `secret`, and notes its lines at each restart.
const KUBECTL: &str = r#"
kubectl() {
    case "$*" in
    "-n team create secret generic carillon-cluster --from-file=secret=/dev/stdin") [ ! -e secret ] && cat > secret ;;
    "-n team create secret generic carillon-cluster --from-file=secret=/dev/stdin --dry-run=client -o yaml") cat ;;
    "-n team apply -f -") cat > secret ;;
    "-n team get secret carillon-cluster -o jsonpath={.data.secret}") base64 secret ;;
    "-n team rollout restart statefulset/main") paste -s -d ' ' secret | tr '\n' ' ' >> restarts ;;
    "-n team rollout status statefulset/main") echo ready >> restarts ;;
    *) return 1 ;;
    esac
}
openssl() { echo NEW; }
export -f kubectl openssl
"#;

/// Runs one step of the script, and returns whether it succeeded.
fn cluster_secret(dir: &Path, step: &str) -> bool {
    let mut command = Command::new("bash");
    command.args(["-c", &format!("{KUBECTL} \"$0\" {step} team main")]).arg(deploy("kubernetes/cluster-secret"));
    command.current_dir(dir).output().unwrap().status.success()
}

#[test]
fn the_secret_is_added_and_removed_in_the_steps_of_the_manual() {
    let dir = tempfile::tempdir().unwrap();
    let read = |name| fs::read_to_string(dir.path().join(name)).unwrap();

    assert!(cluster_secret(dir.path(), "create"));
    assert_eq!(read("secret"), "none\nNEW\n");

    assert!(cluster_secret(dir.path(), "enable") && cluster_secret(dir.path(), "disable"));
    assert_eq!(read("restarts"), "NEW none ready\nNEW ready\nNEW none ready\nnone NEW ready\n");
}

#[test]
fn no_pod_is_restarted_without_the_one_secret_that_is_in_use() {
    let dir = tempfile::tempdir().unwrap();
    assert!(!cluster_secret(dir.path(), "enable"));

    for lines in ["none\n", "OLD\nNEW\n"] {
        fs::write(dir.path().join("secret"), lines).unwrap();
        for step in ["create", "enable", "disable"] {
            assert!(!cluster_secret(dir.path(), step), "{step}");
        }
        assert_eq!(fs::read_to_string(dir.path().join("secret")).unwrap(), lines);
    }
    assert!(!dir.path().join("restarts").exists());
}

#[test]
fn the_pod_runs_a_shadow_on_the_file_that_it_unpacks() {
    let pod = yaml("kubernetes/shadow.yaml");
    let script = pod["spec"]["containers"][0]["args"][0].as_str().unwrap();
    let (unpacking, flags) = script.split_once("exec /bin/alertmanager").unwrap();
    let flags: Vec<String> = flags.split_whitespace().filter(|word| *word != "\\").map(str::to_owned).collect();

    let options = options(&flags);
    assert!(options.shadow.is_some());
    assert!(unpacking.contains(&format!("mv /data/new {};", options.config_file.display())), "{unpacking}");
}
