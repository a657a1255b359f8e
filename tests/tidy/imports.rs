//! Files that import each other can only be understood together, so there are no such cycles.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use crate::names::is_product;
use crate::source::{self, Source};
use crate::{assert_clean, project};

/// A path from the folder `src`, such as `raft::handle::RaftHandle`.
type Path = Vec<String>;

/// The product's files by module, with everything that one of them takes from another.
struct House<'a> {
    files: BTreeMap<Path, &'a str>,
    /// Names that a module hands on with `use`, and their paths. `*` stands for all names of a module.
    handed_on: BTreeMap<Path, Vec<(String, Path)>>,
}

/// Returns the module of the file at `path`.
fn module_of(path: &str) -> Path {
    let path = path.trim_start_matches("src/").trim_end_matches(".rs");
    let path = path.trim_end_matches("/mod").trim_end_matches("lib");
    let names = path.split('/').filter(|name| !name.is_empty());
    names.map(str::to_owned).collect()
}

/// Returns the code before the tests at the end of the file.
fn product_code(source: &Source) -> &str {
    let tests = source.code.find("#[cfg(test)]\nmod tests {");
    &source.code[..tests.unwrap_or(source.code.len())]
}

/// Returns the paths in a `use` tree: the name that each introduces, and its segments.
fn leaves(tree: &str, before: &[String], found: &mut Vec<(String, Path)>) {
    let tree = tree.trim();
    if let Some(list) = tree.strip_prefix('{') {
        let list = list.trim_end().trim_end_matches('}');
        let mut depth = 0;
        let items = list.split(|c| {
            depth += i32::from(c == '{') - i32::from(c == '}');
            c == ',' && depth == 0
        });
        items.for_each(|item| leaves(item, before, found));
        return;
    }
    if let Some((head, rest)) = tree.split_once("::") {
        let path = [before, &[head.trim().to_owned()]].concat();
        return leaves(rest, &path, found);
    }
    let mut words = tree.split_whitespace();
    let Some(name) = words.next() else { return };
    let shown = words.nth(1).unwrap_or(name);
    match (name, before.last()) {
        ("self", Some(last)) => {
            let shown = if shown == "self" { last } else { shown };
            found.push((shown.to_owned(), before.to_vec()));
        }
        _ => found.push((shown.to_owned(), [before, &[name.to_owned()]].concat())),
    }
}

/// Returns the imports of the `use` declarations in `code`, and the code without them.
fn uses(code: &str) -> (Vec<(String, Path)>, String) {
    let (mut found, mut rest) = (Vec::new(), String::new());
    let mut lines = code.split_inclusive('\n');
    while let Some(line) = lines.next() {
        let start = line.trim_start();
        let after = start.strip_prefix("pub").map_or(start, |shown| {
            shown.split_once("use ").map_or(start, |(_, tree)| {
                let length = shown.len() - tree.len() - "use ".len();
                let is_use =
                    shown[..length].trim().is_empty() || shown[..length].trim().ends_with(')');
                if is_use { &shown[length..] } else { start }
            })
        });
        let Some(tree) = after.strip_prefix("use ") else {
            rest.push_str(line);
            continue;
        };
        let mut tree = tree.to_owned();
        while !tree.trim_end().ends_with(';') {
            let Some(more) = lines.next() else { break };
            tree.push_str(more);
        }
        leaves(tree.trim_end().trim_end_matches(';'), &[], &mut found);
    }
    (found, rest)
}

/// Returns the paths of two or more segments in `code`.
fn inline_paths(code: &str) -> BTreeSet<Path> {
    let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_' || c == ':';
    let words = code
        .split(|c| !is_word(c))
        .filter(|word| word.contains("::"));
    words
        .map(|word| {
            word.split("::")
                .filter(|name| !name.is_empty())
                .map(str::to_owned)
                .collect()
        })
        .collect()
}

impl<'a> House<'a> {
    fn new(sources: &'a [Source]) -> House<'a> {
        // Paths can lead through a module that only simulations or tests contain.
        let all = || {
            let in_src = |source: &&Source| source.path.starts_with("src/");
            sources.iter().filter(in_src)
        };
        House {
            files: all()
                .map(|source| (module_of(&source.path), source.path.as_str()))
                .collect(),
            handed_on: all()
                .map(|source| (module_of(&source.path), uses(product_code(source)).0))
                .collect(),
        }
    }

    /// Returns the root of the crate that contains `module`.
    fn crate_of(&self, module: &[String]) -> Path {
        let folder: Path = module.iter().take(1).cloned().collect();
        match self.files.get(&folder) {
            Some(file) if file.ends_with("/lib.rs") => folder,
            _ => Vec::new(),
        }
    }

    /// Returns `path`, as `module` writes it, from the root. `None` if it leads to another crate.
    fn absolute(&self, module: &[String], path: &[String]) -> Option<Path> {
        let (head, rest) = path.split_first()?;
        let start = match head.as_str() {
            "crate" => self.crate_of(module),
            "self" => module.to_vec(),
            "super" => {
                let parent = module.split_last()?.1;
                if rest.first().is_some_and(|next| next == "super") {
                    return self.absolute(parent, rest);
                }
                parent.to_vec()
            }
            _ => {
                let child = [module, std::slice::from_ref(head)].concat();
                return self
                    .files
                    .contains_key(&child)
                    .then(|| [module, path].concat());
            }
        };
        Some([start, rest.to_vec()].concat())
    }

    /// Returns the file that defines the item at `path`. `None` if `path` is a module itself.
    fn definition(&self, path: &[String], depth: usize) -> Option<&'a str> {
        let known = (0..path.len())
            .rev()
            .find(|length| self.files.contains_key(&path[..*length]))?;
        let (module, rest) = path.split_at(known);
        if self.files.contains_key(path) || depth == 0 {
            return None;
        }
        let names = &self.handed_on[module];
        match names.iter().find(|(name, _)| *name == rest[0]) {
            Some((_, to)) => {
                let to = self.absolute(module, to)?;
                self.definition(&[&to, &rest[1..]].concat(), depth - 1)
            }
            None => Some(self.files[module]),
        }
    }

    /// Returns the files from which `source` takes something.
    fn imports(&self, source: &Source) -> BTreeSet<&'a str> {
        let module = module_of(&source.path);
        let (names, code) = uses(product_code(source));
        let mut paths: Vec<Path> = names.iter().map(|(_, path)| path.clone()).collect();
        for path in inline_paths(&code) {
            let named = names.iter().find(|(name, _)| *name == path[0]);
            paths.push(named.map_or(path.clone(), |(_, to)| [to, &path[1..]].concat()));
        }
        let absolute = paths.iter().filter_map(|path| self.absolute(&module, path));
        let files = absolute.filter_map(|path| self.definition(&path, 8));
        files.filter(|file| *file != source.path).collect()
    }
}

/// Returns all that can be reached from each key.
fn reach<'a>(
    arrows: &BTreeMap<&'a str, BTreeSet<&'a str>>,
) -> BTreeMap<&'a str, BTreeSet<&'a str>> {
    let from = |start: &'a str| {
        let (mut seen, mut next) = (BTreeSet::new(), vec![start]);
        while let Some(at) = next.pop() {
            next.extend(
                arrows
                    .get(at)
                    .into_iter()
                    .flatten()
                    .filter(|to| seen.insert(**to)),
            );
        }
        seen
    };
    arrows.keys().map(|start| (*start, from(start))).collect()
}

/// Returns the groups of names that lead to each other.
fn cycles<'a>(arrows: &BTreeMap<&'a str, BTreeSet<&'a str>>) -> BTreeSet<Vec<&'a str>> {
    let reach = reach(arrows);
    let both = |a: &str, b: &str| {
        reach[a].contains(b) && reach.get(b).is_some_and(|from| from.contains(a))
    };
    let groups = reach
        .keys()
        .map(|a| reach.keys().filter(|b| both(a, b)).copied().collect());
    groups.filter(|group: &Vec<&str>| group.len() > 1).collect()
}

/// Returns the folder that `path` belongs to: an entry module such as `peer.rs` belongs to `peer/`, unless only tests are there.
fn folder<'a>(path: &'a str, sources: &[Source]) -> &'a str {
    let stem = path.trim_end_matches(".rs");
    let mut product = sources.iter().filter(|source| is_product(&source.path));
    let has_folder = product.any(|source| {
        source
            .path
            .strip_prefix(stem)
            .is_some_and(|rest| rest.starts_with('/'))
    });
    if has_folder {
        stem
    } else {
        path.rsplit_once('/').map_or("", |(folder, _)| folder)
    }
}

fn files_in_a_circle(sources: &[Source]) -> Vec<String> {
    let house = House::new(sources);
    let counts = |source: &&Source| is_product(&source.path);
    let arrows = sources
        .iter()
        .filter(counts)
        .map(|source| (source.path.as_str(), house.imports(source)));
    let circles = cycles(&arrows.collect()).into_iter();
    circles
        .map(|circle| format!("these files import each other: {}", circle.join(" ")))
        .collect()
}

/// Parts of the source that are divided into folders by purpose.
const DIVIDED: [&str; 3] = ["src/raft/", "src/http/", "src/storage/state/"];

/// Returns the folder directly below one of [`DIVIDED`] that `path` belongs to.
fn division<'a>(path: &'a str, sources: &[Source]) -> Option<&'a str> {
    let whole = DIVIDED.iter().find(|whole| path.starts_with(**whole))?;
    let folder = folder(path, sources);
    let below = folder.get(whole.len()..)?;
    let length = below.find('/').unwrap_or(below.len());
    Some(&path[..whole.len() + length])
}

fn folders_in_a_circle(sources: &[Source]) -> Vec<String> {
    let house = House::new(sources);
    let mut arrows: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for source in sources.iter().filter(|source| is_product(&source.path)) {
        let Some(from) = division(&source.path, sources) else {
            continue;
        };
        let imports = house.imports(source).into_iter();
        let folders = imports.filter_map(|path| division(path, sources));
        let others = folders.filter(|to| *to != from);
        arrows.entry(from).or_default().extend(others);
    }
    let circles = cycles(&arrows).into_iter();
    circles
        .map(|circle| format!("these folders import each other: {}", circle.join(" ")))
        .collect()
}

/// The simulation is no part of the product, so [`files_in_a_circle`] skips it.
fn simulation_files_in_a_circle(sources: &[Source]) -> Vec<String> {
    let house = House::new(sources);
    let mut arrows: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for source in sources {
        if source.path.starts_with("src/raft/sim/") {
            arrows.insert(source.path.as_str(), house.imports(source));
        }
    }
    let circles = cycles(&arrows).into_iter();
    circles
        .map(|circle| format!("these files import each other: {}", circle.join(" ")))
        .collect()
}

/// `modules` has the text of each TypeScript file of one folder, by its name without the extension.
fn typescript_files_in_a_circle(modules: &BTreeMap<String, String>) -> Vec<String> {
    let mut arrows: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (name, text) in modules {
        let paths = text.split("from \"./").skip(1);
        let imported = paths.filter_map(|path| path.split(".js\"").next());
        arrows.insert(name.as_str(), imported.collect());
    }
    let circles = cycles(&arrows).into_iter();
    circles
        .map(|circle| {
            format!(
                "these TypeScript files import each other: {}",
                circle.join(" ")
            )
        })
        .collect()
}

#[test]
fn folders_within_a_layer_have_an_order() {
    assert_clean(&folders_in_a_circle(&project()));
    let file = |path, text| Source::new(path, text);
    let circle = [
        file("src/raft/lib.rs", "mod a;\nmod b;"),
        file("src/raft/a/mod.rs", "mod one;\nmod two;"),
        file("src/raft/a/one.rs", "use crate::b::three::Three;"),
        file("src/raft/a/two.rs", "pub struct Two;"),
        file("src/raft/b/mod.rs", "mod three;\nmod four;"),
        file("src/raft/b/three.rs", "pub struct Three;"),
        file("src/raft/b/four.rs", "use crate::a::two::Two;"),
    ];
    assert_eq!(folders_in_a_circle(&circle).len(), 1);
    assert_clean(&folders_in_a_circle(&circle[..6]));
}

#[test]
fn no_files_import_each_other() {
    assert_clean(&files_in_a_circle(&project()));
    let file = |path, text| Source::new(path, text);
    let circle = [
        file("src/raft/lib.rs", "mod a;\nmod b;\npub use b::list::B;"),
        file("src/raft/a.rs", "use super::B;\npub struct A;"),
        file("src/raft/b/mod.rs", "mod list;"),
        file(
            "src/raft/b/list.rs",
            "fn f() -> crate::a::A {}\npub struct B;",
        ),
    ];
    assert_eq!(files_in_a_circle(&circle).len(), 1);
    assert_clean(&files_in_a_circle(&circle[..3]));
}

#[test]
fn no_files_of_the_simulation_import_each_other() {
    assert_clean(&simulation_files_in_a_circle(&project()));
    let file = |path, text| Source::new(path, text);
    let circle = [
        file("src/raft/lib.rs", "mod sim;"),
        file("src/raft/sim/mod.rs", "mod a;\nmod b;"),
        file("src/raft/sim/a.rs", "use crate::sim::b::B;\npub struct A;"),
        file("src/raft/sim/b.rs", "use crate::sim::a::A;\npub struct B;"),
    ];
    assert_eq!(simulation_files_in_a_circle(&circle).len(), 1);
    assert_clean(&simulation_files_in_a_circle(&circle[..3]));
}

#[test]
fn no_files_of_the_typescript_client_import_each_other() {
    let mut modules = BTreeMap::new();
    for path in source::files(&["src/client/typescript/src"], "ts") {
        let name = path.file_stem().expect("a file has a name");
        let text = fs::read_to_string(&path).expect("source files are UTF-8");
        modules.insert(name.to_string_lossy().into_owned(), text);
    }
    assert_clean(&typescript_files_in_a_circle(&modules));
    let upward = "import type { Client } from \"./client.js\";";
    modules.insert("json".to_owned(), upward.to_owned());
    assert_eq!(typescript_files_in_a_circle(&modules).len(), 1);
}
