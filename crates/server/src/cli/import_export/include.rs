//! Finds the target of an `xi:include` (XEP-0227 §5).

use std::path::{Component, Path, PathBuf};

use conclave_xmpp::Element;
use percent_encoding::percent_decode_str;

pub(super) fn is_one(element: &Element) -> bool {
    element.is("include", "http://www.w3.org/2001/XInclude")
}

/// The file that an include in the file `from` names. It must be below `root`, so that a file cannot import other files of the host.
pub(super) fn target(include: &Element, from: &Path, root: &Path) -> Result<PathBuf, String> {
    let href = include.attribute("href").unwrap_or_default();
    let refusal = |why| format!("the include \"{href:.200}\" {why}");
    if include.attribute("xpointer").is_some() || include.attribute("parse").is_some_and(|parse| parse != "xml") {
        return Err(refusal("has `parse` or `xpointer`; replace it with its content"));
    }

    // An href is a URI reference, but some exporters do not escape it.
    let decoded = percent_decode_str(href).decode_utf8_lossy();
    let outside = || refusal("points out of the folder, and is not followed");
    for relative in [&*decoded, href] {
        let path = resolved(relative, from, root).ok_or_else(outside)?;
        if path.is_file() {
            return if is_inside(&path, root) { Ok(path) } else { Err(outside()) };
        }
    }
    Err(refusal("names a missing file"))
}

/// `None` if the path leaves `root`.
fn resolved(relative: &str, from: &Path, root: &Path) -> Option<PathBuf> {
    let mut path = from.parent()?.to_owned();
    for component in Path::new(relative).components() {
        match component {
            Component::Normal(name) if !relative.contains("://") => path.push(name),
            Component::ParentDir if path != root => drop(path.pop()),
            Component::CurDir => {}
            _ => return None,
        }
    }
    Some(path)
}

/// The import reads the files directly in `root` anyway. Any other must be reached without a symbolic link.
fn is_inside(path: &Path, root: &Path) -> bool {
    path.parent() == Some(root) || !path.ancestors().take_while(|step| *step != root).any(Path::is_symlink)
}
