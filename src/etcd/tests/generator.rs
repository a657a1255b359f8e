//! Generates the code for the files in `proto`, and compares it with the committed one.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use prost_build::{Config, Module, Service, ServiceGenerator};
use protox::prost_reflect::{DescriptorPool, FieldDescriptor, Kind};

/// The packages that the JSON gateway serves.
const WITH_JSON: [&str; 2] = ["mvccpb", "etcdserverpb"];

/// Writes a constant with the path of each method.
struct Paths;

impl ServiceGenerator for Paths {
    fn generate(&mut self, service: Service, code: &mut String) {
        let (package, owner) = (service.package, service.proto_name);
        for method in service.methods {
            let short = method.name.trim_start_matches("lease_");
            let name = format!("{owner}_{short}").to_uppercase();
            let path = format!("/{package}.{owner}/{}", method.proto_name);
            writeln!(code, "pub const {name}: &str = {path:?};").unwrap();
        }
    }
}

fn snake_case(name: &str) -> String {
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && !text.is_empty() {
            text.push('_');
        }
        text.push(letter.to_ascii_lowercase());
    }
    text
}

fn json_attribute(field: &FieldDescriptor) -> String {
    let mut form = match field.kind() {
        Kind::Bool | Kind::String | Kind::Message(_) => "json::Plain".to_owned(),
        Kind::Bytes => "json::Base64".to_owned(),
        Kind::Enum(kind) => {
            let module = kind.parent_message().map(|of| snake_case(of.name()) + "::");
            format!("json::Named<{}{}>", module.unwrap_or_default(), kind.name())
        }
        _ => "json::Digits".to_owned(),
    };
    if field.is_list() {
        form = format!("Vec<{form}>");
    }
    let (name, camel_case) = (field.name(), field.json_name());
    format!(
        "#[serde(rename = {name:?}, alias = {camel_case:?})]
         #[serde(with = \"json::As::<{form}>\", skip_serializing_if = \"json::is_default\")]"
    )
}

/// Adds the attributes for JSON. A path with a point before it would also match all types within.
fn add_json(config: &mut Config, pool: &DescriptorPool) {
    const WRITES: &str = "#[derive(serde::Serialize)]";
    const BOTH: &str = "#[derive(serde::Serialize, serde::Deserialize)]";
    for kind in pool.all_enums() {
        if WITH_JSON.contains(&kind.package_name()) {
            let names = "#[serde(rename_all = \"SCREAMING_SNAKE_CASE\")]";
            config.enum_attribute(kind.full_name(), format!("{BOTH}{names}"));
        }
    }
    for message in pool.all_messages() {
        if !WITH_JSON.contains(&message.package_name()) {
            continue;
        }
        if let Some(oneof) = message.oneofs().next() {
            let names = "#[serde(rename_all = \"snake_case\")]";
            config.message_attribute(message.full_name(), WRITES);
            config.field_attribute(oneof.full_name(), "#[serde(flatten)]");
            config.enum_attribute(oneof.full_name(), format!("{WRITES}{names}"));
            continue;
        }
        config.message_attribute(message.full_name(), format!("{BOTH}#[serde(default)]"));
        for field in message.fields() {
            config.field_attribute(field.full_name(), json_attribute(&field));
        }
    }
}

#[test]
fn the_generated_code_is_that_of_the_proto_files() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let files = fs::read_dir(root.join("proto")).unwrap();
    let mut compiler = protox::Compiler::new([root.join("proto")]).unwrap();
    compiler.include_source_info(true);
    compiler
        .open_files(files.map(|file| file.unwrap().path()))
        .unwrap();

    let mut config = Config::new();
    config.bytes(["."]).service_generator(Box::new(Paths));
    add_json(&mut config, &compiler.descriptor_pool());
    let modules = compiler.file_descriptor_set().file.into_iter().map(|file| {
        let module = Module::from_parts([file.name().trim_end_matches(".proto")]);
        (module, file)
    });
    for (module, code) in config.generate(modules.collect()).unwrap() {
        let path = root.join(format!("generated/{module}.rs.in"));
        if std::env::var_os("QUORATE_RENEW").is_some() {
            fs::write(&path, &code).unwrap();
        }
        let is_current = fs::read_to_string(&path).unwrap() == code;
        assert!(
            is_current,
            "{path:?} is old: run this test with QUORATE_RENEW=1"
        );
    }
}
