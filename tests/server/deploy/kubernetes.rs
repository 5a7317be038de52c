//! The kustomize base, its overlay and components, and the values for Helm. These tests check that the objects are
//! consistent with each other. `tests/kubernetes/run` applies them.

use std::{collections::BTreeSet, path::Path, process::Command};

use serde_json::Value;

use super::{deploy, loads, options, output, texts, tool, yaml};

pub const FILES: &[&str] = &[
    "kubernetes/base/kustomization.yaml",
    "kubernetes/base/alertmanager.yml",
    "kubernetes/base/serviceaccount.yaml",
    "kubernetes/base/service.yaml",
    "kubernetes/base/service-headless.yaml",
    "kubernetes/base/statefulset.yaml",
    "kubernetes/overlays/three-nodes/kustomization.yaml",
    "kubernetes/overlays/three-nodes/service-first.yaml",
    "kubernetes/overlays/three-nodes/statefulset.yaml",
    "kubernetes/overlays/three-nodes/poddisruptionbudget.yaml",
    "kubernetes/overlays/three-nodes/networkpolicy.yaml",
    "kubernetes/components/dashboard/kustomization.yaml",
    "kubernetes/components/ingress/kustomization.yaml",
    "kubernetes/components/ingress/ingress.yaml",
    "kubernetes/components/ingress/statefulset.yaml",
    "kubernetes/components/prometheusrule/kustomization.yaml",
    "kubernetes/components/prometheusrule/prometheusrule.yaml",
    "kubernetes/components/servicemonitor/kustomization.yaml",
    "kubernetes/components/servicemonitor/servicemonitor.yaml",
    "kubernetes/drill/kustomization.yaml",
    "kubernetes/drill/job.yaml",
    "kubernetes/drill/service.yaml",
    "kubernetes/drill/networkpolicy.yaml",
    "kubernetes/helm/alertmanager.yaml",
    "kubernetes/helm/kube-prometheus-stack.yaml",
    "kubernetes/prometheus.yml",
    "monitoring/kustomization.yaml",
];

const COMPONENTS: [&str; 4] = ["ingress", "servicemonitor", "prometheusrule", "dashboard"];
const ROUTE_PREFIX: &str = "carillon/route-prefix";

fn base(file: &str) -> Value {
    yaml(&format!("kubernetes/base/{file}"))
}

fn overlay(file: &str) -> Value {
    yaml(&format!("kubernetes/overlays/three-nodes/{file}"))
}

fn component(name: &str, file: &str) -> Value {
    yaml(&format!("kubernetes/components/{name}/{file}.yaml"))
}

fn drill(file: &str) -> Value {
    yaml(&format!("kubernetes/drill/{file}"))
}

fn monitor() -> Value {
    component("servicemonitor", "servicemonitor")
}

fn pod(statefulset: &Value) -> &Value {
    &statefulset["spec"]["template"]["spec"]
}

fn container(statefulset: &Value) -> &Value {
    let containers = pod(statefulset)["containers"].as_array().unwrap();
    assert_eq!(containers.len(), 1);
    &containers[0]
}

/// The values of `key` in a list of objects.
fn values(list: &Value, key: &str) -> BTreeSet<String> {
    let items = list.as_array().map(Vec::as_slice).unwrap_or_default();
    items.iter().map(|item| item[key].as_str().unwrap_or_else(|| panic!("{item} has no {key}")).to_owned()).collect()
}

fn labels() -> Value {
    base("kustomization.yaml")["labels"][0]["pairs"].clone()
}

/// An argument as the kubelet expands it from a container's `env`.
fn expand(arg: &str, env: &Value) -> String {
    let replace = |arg: String, variable: &Value| {
        let value = match variable["valueFrom"]["fieldRef"]["fieldPath"].as_str() {
            None => variable["value"].clone(),
            Some("status.podIP") => "10.1.2.3".into(),
            Some("metadata.name") => "carillon-0".into(),
            Some("metadata.namespace") => "team".into(),
            Some("metadata.labels['app.kubernetes.io/instance']") => "release".into(),
            Some(field) => {
                assert_eq!(field, format!("metadata.annotations['{ROUTE_PREFIX}']"));
                route_prefix(&base("statefulset.yaml")).into()
            }
        };
        arg.replace(&format!("$({})", variable["name"].as_str().unwrap()), value.as_str().unwrap())
    };
    let arg = env.as_array().unwrap().iter().fold(arg.to_owned(), replace);
    assert!(!arg.contains("$("), "{arg}");
    arg
}

fn args(statefulset: &Value) -> Vec<String> {
    let env = container(&base("statefulset.yaml"))["env"].clone();
    texts(&container(statefulset)["args"]).iter().map(|arg| expand(arg, &env)).collect()
}

fn route_prefix(statefulset: &Value) -> &str {
    statefulset["spec"]["template"]["metadata"]["annotations"][ROUTE_PREFIX].as_str().unwrap()
}

#[test]
fn each_kustomization_lists_the_files_in_its_directory() {
    for folder in ["base", "overlays/three-nodes"] {
        let kustomization = yaml(&format!("kubernetes/{folder}/kustomization.yaml"));
        let mut listed: BTreeSet<String> = texts(&kustomization["resources"]).into_iter().collect();
        listed.remove("../../base");
        if folder == "base" {
            listed.extend(texts(&kustomization["configMapGenerator"][0]["files"]));
        } else {
            listed.extend(values(&kustomization["patches"], "path"));
        }
        listed.insert("kustomization.yaml".to_owned());
        let entries = std::fs::read_dir(deploy(&format!("kubernetes/{folder}"))).unwrap();
        let found: BTreeSet<String> = entries.map(|e| e.unwrap().file_name().into_string().unwrap()).collect();
        assert_eq!(found, listed, "{folder}");
    }
    assert_eq!(labels().as_object().unwrap().len(), 2);
}

#[test]
fn the_configuration_loads_and_is_mounted_at_the_flags_path() {
    loads(&deploy("kubernetes/base/alertmanager.yml"));
    let map = &base("kustomization.yaml")["configMapGenerator"][0];
    let statefulset = base("statefulset.yaml");
    let volumes = &pod(&statefulset)["volumes"];
    assert_eq!(volumes[0]["configMap"]["name"], map["name"]);
    for set in [base("statefulset.yaml"), overlay("statefulset.yaml")] {
        let options = options(&args(&set));
        let mounts = container(&statefulset)["volumeMounts"].as_array().unwrap().clone();
        let mount =
            |name: &str| mounts.iter().find(|m| m["name"] == name).unwrap()["mountPath"].as_str().unwrap().to_owned();
        assert_eq!(options.config_file.to_str().unwrap(), format!("{}/alertmanager.yml", mount("config")));
        assert_eq!(options.storage_path.to_str().unwrap(), mount("data"));
        assert!(options.config_auto_reload.is_some());
        assert_eq!(options.web.route_prefix.as_deref(), Some("/"), "an external URL must not move the probes");
    }
    assert_eq!(map["options"]["disableNameSuffixHash"], true);
}

#[test]
fn mounts_have_volumes_and_ports_have_names() {
    let (plain, patch) = (base("statefulset.yaml"), overlay("statefulset.yaml"));
    let mut volumes = values(&pod(&plain)["volumes"], "name");
    volumes.extend(values(&pod(&patch)["volumes"], "name"));
    let claims = plain["spec"]["volumeClaimTemplates"].as_array().unwrap();
    volumes.extend(claims.iter().map(|claim| claim["metadata"]["name"].as_str().unwrap().to_owned()));
    let mut mounts = values(&container(&plain)["volumeMounts"], "name");
    mounts.extend(values(&container(&patch)["volumeMounts"], "name"));
    assert_eq!(volumes, mounts);

    let ports = values(&container(&plain)["ports"], "name");
    for service in ["service.yaml", "service-headless.yaml"] {
        let targets = values(&base(service)["spec"]["ports"], "targetPort");
        assert!(targets.is_subset(&ports), "{service}");
    }
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        let probe = &container(&plain)[probe]["httpGet"];
        assert!(ports.contains(probe["port"].as_str().unwrap()));
        assert!(["/-/healthy", "/-/ready"].contains(&probe["path"].as_str().unwrap()));
    }
    // A pod is scraped once: of its services only one has the port that the monitor asks for.
    let monitored = monitor()["spec"]["endpoints"][0]["port"].clone();
    let has = |file: &str| values(&base(file)["spec"]["ports"], "name").contains(monitored.as_str().unwrap());
    assert_eq!((has("service.yaml"), has("service-headless.yaml")), (true, false));
}

#[test]
fn the_nodes_find_each_other_by_the_headless_service_before_they_are_ready() {
    let headless = base("service-headless.yaml");
    assert_eq!(headless["spec"]["clusterIP"], "None");
    assert_eq!(headless["spec"]["publishNotReadyAddresses"], true);
    assert_eq!(base("statefulset.yaml")["spec"]["serviceName"], headless["metadata"]["name"]);
    let cluster = options(&args(&overlay("statefulset.yaml"))).cluster.unwrap();
    let name = headless["metadata"]["name"].as_str().unwrap();
    assert_eq!(cluster.peers, [format!("{name}:9094"), "carillon-first:9094".to_owned()]);
    assert_eq!(cluster.label, "team/carillon");
    assert_eq!((cluster.listen_address.port, cluster.peer_name.as_deref()), (9094, Some("carillon-0")));
    let protocols: BTreeSet<_> = headless["spec"]["ports"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|port| port["port"] == 9094)
        .map(|port| port["protocol"].as_str().unwrap_or("TCP").to_owned())
        .collect();
    assert_eq!(protocols, BTreeSet::from(["TCP".to_owned(), "UDP".to_owned()]));
}

#[test]
fn the_second_peer_is_a_fixed_address_of_the_first_pod() {
    let service = overlay("service-first.yaml");
    assert_eq!(service["metadata"]["name"], "carillon-first");

    let spec = &service["spec"];
    assert_eq!(spec["clusterIP"], Value::Null);
    assert_eq!(spec["selector"]["statefulset.kubernetes.io/pod-name"], "carillon-0");
    assert_eq!(spec["publishNotReadyAddresses"], true);
    assert_eq!(spec["ports"], base("service-headless.yaml")["spec"]["ports"]);
}

#[test]
fn the_secret_of_the_cluster_is_mounted_where_the_flag_looks_for_it() {
    let patch = overlay("statefulset.yaml");
    let file = options(&args(&patch)).cluster.unwrap().secret_file.unwrap();
    let mount = &container(&patch)["volumeMounts"][0];
    assert_eq!(mount["name"], pod(&patch)["volumes"][0]["name"]);
    assert_eq!(file.parent().unwrap().to_str(), mount["mountPath"].as_str());
    assert_eq!(pod(&patch)["volumes"][0]["secret"]["secretName"], "carillon-cluster");
}

#[test]
fn nodes_are_kept_apart_and_taken_down_one_at_a_time_with_time_to_drain() {
    let patch = overlay("statefulset.yaml");
    assert_eq!(patch["spec"]["replicas"], 3);
    let apart = &pod(&patch)["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"][0];
    let budget = overlay("poddisruptionbudget.yaml");
    let policy = overlay("networkpolicy.yaml");
    let spread = &pod(&patch)["topologySpreadConstraints"][0];
    let selectors = [
        &apart["labelSelector"],
        &budget["spec"]["selector"],
        &policy["spec"]["podSelector"],
        &spread["labelSelector"],
        &monitor()["spec"]["selector"],
    ];
    for selector in selectors {
        assert_eq!(selector["matchLabels"], labels());
    }
    assert_eq!(budget["spec"]["maxUnavailable"], 1);
    let plain = base("statefulset.yaml");
    let pause: u64 = container(&plain)["lifecycle"]["preStop"]["exec"]["command"][1].as_str().unwrap().parse().unwrap();
    // After the pause: 2 s for requests, 5 s for notifications, and the disk.
    assert!(pod(&plain)["terminationGracePeriodSeconds"].as_u64().unwrap() >= pause + 20);
}

#[test]
fn the_pod_has_minimal_privileges() {
    let plain = base("statefulset.yaml");
    let context = &container(&plain)["securityContext"];
    assert_eq!(
        (&context["allowPrivilegeEscalation"], &context["readOnlyRootFilesystem"]),
        (&false.into(), &true.into())
    );
    assert_eq!(texts(&context["capabilities"]["drop"]), ["ALL"]);
    assert_eq!(pod(&plain)["securityContext"]["runAsNonRoot"], true);
    assert_eq!(base("serviceaccount.yaml")["automountServiceAccountToken"], false);
}

#[test]
fn the_drill_runs_once_with_the_nodes_image_and_privileges() {
    let job = drill("job.yaml");
    assert_eq!(job["spec"]["backoffLimit"], 0);
    assert_eq!(pod(&job)["restartPolicy"], "Never");

    let nodes = base("statefulset.yaml");
    assert_eq!(drill("kustomization.yaml")["images"], base("kustomization.yaml")["images"]);
    assert_eq!(container(&job)["securityContext"], container(&nodes)["securityContext"]);
    for key in ["runAsNonRoot", "runAsUser", "seccompProfile"] {
        assert_eq!(pod(&job)["securityContext"][key], pod(&nodes)["securityContext"][key], "{key}");
    }
}

#[test]
fn the_nodes_reach_the_drills_webhook_before_its_pod_is_ready() {
    let job = drill("job.yaml");
    let own_labels = &job["spec"]["template"]["metadata"]["labels"];
    let port = &container(&job)["ports"][0];
    assert!(texts(&container(&job)["args"]).contains(&format!("--listen=:{}", port["containerPort"])));

    let service = &drill("service.yaml")["spec"];
    assert_eq!(&service["selector"], own_labels);
    assert_eq!(service["publishNotReadyAddresses"], true);
    assert_eq!(service["ports"][0]["targetPort"], port["name"]);

    let policy = &drill("networkpolicy.yaml")["spec"];
    let rule = &policy["ingress"][0];
    let name = "app.kubernetes.io/name";
    assert_eq!(&policy["podSelector"]["matchLabels"], own_labels);
    assert_eq!(rule["from"][0]["podSelector"]["matchLabels"][name], labels()[name]);
    assert_eq!(rule["ports"][0]["port"], port["containerPort"]);
}

#[test]
fn the_ingress_its_links_the_probes_and_amtool_agree_on_the_path() {
    let (plain, patch) = (base("statefulset.yaml"), component("ingress", "statefulset"));
    let (prefix, rule) = (route_prefix(&patch), &component("ingress", "ingress")["spec"]["rules"][0]);
    let path = &rule["http"]["paths"][0];
    assert_eq!(path["path"], prefix);
    assert_eq!(path["backend"]["service"]["name"], base("service.yaml")["metadata"]["name"]);
    let url = expand("$(EXTERNAL_URL)", &container(&patch)["env"]);
    assert_eq!(url, format!("http://{}{prefix}", rule["host"].as_str().unwrap()));
    for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
        let path = |set| container(set)[probe]["httpGet"]["path"].as_str().unwrap();
        assert_eq!(path(&patch), format!("{prefix}{}", path(&plain)));
    }
    let amtool = &component("ingress", "kustomization")["configMapGenerator"][0];
    assert_eq!(texts(&amtool["literals"]), [format!("config.yml=alertmanager.url: http://localhost:9093{prefix}")]);
}

#[test]
fn prometheus_reads_the_path_from_the_pods_annotation() {
    let label = format!("__meta_kubernetes_pod_annotation_{}", ROUTE_PREFIX.replace(['/', '-'], "_"));
    let config = yaml("kubernetes/prometheus.yml");
    for sources in [
        &config["alerting"]["alertmanagers"][0]["relabel_configs"][1]["source_labels"],
        &config["scrape_configs"][0]["relabel_configs"][1]["source_labels"],
        &monitor()["spec"]["endpoints"][0]["relabelings"][0]["sourceLabels"],
    ] {
        assert_eq!(texts(sources), [label.as_str()]);
    }
}

#[test]
fn the_prometheusrule_has_the_rules_of_deploy_monitoring() {
    assert!(
        component("prometheusrule", "prometheusrule")["spec"] == yaml("monitoring/alerts.yml"),
        "replace what follows `spec:` by the output of: sed -n '/^groups:/,$ {{s/^./  &/; p}}' deploy/monitoring/alerts.yml"
    );
}

#[test]
fn the_values_for_helm_have_the_image_room_for_the_decision_log_and_a_label() {
    let image = &base("kustomization.yaml")["images"][0];
    let chart = yaml("kubernetes/helm/alertmanager.yaml");
    let stack = &yaml("kubernetes/helm/kube-prometheus-stack.yaml")["alertmanager"]["alertmanagerSpec"];
    assert_eq!([&chart["image"]["tag"], &stack["image"]["tag"]], [&image["newTag"]; 2]);
    let size = &base("statefulset.yaml")["spec"]["volumeClaimTemplates"][0]["spec"]["resources"]["requests"]["storage"];
    let claim = &stack["storage"]["volumeClaimTemplate"]["spec"]["resources"]["requests"]["storage"];
    assert_eq!([&chart["persistence"]["size"], claim], [size; 2]);
    let flag =
        |(name, value): (&String, &Value)| format!("--{name}={}", expand(value.as_str().unwrap(), &chart["extraEnv"]));
    let flags: Vec<String> = chart["extraArgs"].as_object().unwrap().iter().map(flag).collect();
    assert_eq!(options(&flags).cluster.unwrap().label, "team/release");
}

const TAG: &str = concat!("v0.35.1-carillon.", env!("CARGO_PKG_VERSION"));

#[test]
fn manifests_and_pages_name_the_image_of_this_release() {
    let tag = regex::Regex::new(r"(?:carillon:|[tT]ag(?:: |=))(v[\w.-]+)").unwrap();
    for file in [
        "kubernetes/base/kustomization.yaml",
        "docker/Dockerfile",
        "docker/README.md",
        "docker/compose.yml",
        "../docs/kubernetes.md",
        "kubernetes/shadow.yaml",
    ] {
        let text = std::fs::read_to_string(deploy(file)).unwrap();
        let mut tags: Vec<_> = tag.captures_iter(&text).map(|found| found[1].to_owned()).collect();
        tags.dedup();
        assert_eq!(tags, [TAG], "{file}");
    }
}

/// The kinds that `kubectl kustomize` makes of a directory.
fn kinds(folder: &Path) -> Option<Vec<String>> {
    let mut command = tool("kubectl")?;
    command.arg("kustomize").arg(folder);
    let text = output(command);
    assert!(text.contains(&format!("image: registry.example.org/carillon:{TAG}\n")));
    Some(text.lines().filter_map(|line| line.strip_prefix("kind: ")).map(str::to_owned).collect())
}

#[test]
fn kustomize_needs_no_crds_until_a_component_is_switched_on() {
    let Some(plain) = kinds(&deploy("kubernetes/base")) else { return };
    assert_eq!(plain, ["ServiceAccount", "ConfigMap", "Service", "Service", "StatefulSet"]);
    let cluster = kinds(&deploy("kubernetes/overlays/three-nodes")).unwrap();
    assert_eq!(cluster[..4], plain[..4]);
    assert_eq!(cluster[4..], ["Service", "StatefulSet", "PodDisruptionBudget", "NetworkPolicy"]);

    let copy = tempfile::tempdir().unwrap();
    assert!(Command::new("cp").arg("-r").arg(deploy(".")).arg(copy.path().join("deploy")).status().unwrap().success());
    let folder = copy.path().join("deploy/kubernetes/overlays/three-nodes");
    let mut text = std::fs::read_to_string(folder.join("kustomization.yaml")).unwrap();
    for name in COMPONENTS {
        text = text.replace(&format!("# - ../../components/{name}"), &format!("  - ../../components/{name}"));
    }
    std::fs::write(folder.join("kustomization.yaml"), text).unwrap();
    let all = kinds(&folder).unwrap();
    for (kind, count) in [("Ingress", 1), ("ServiceMonitor", 1), ("PrometheusRule", 1), ("ConfigMap", 3)] {
        assert_eq!(all.iter().filter(|found| *found == kind).count(), count, "{kind}");
    }
}
