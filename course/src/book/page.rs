//! The pages of the book: a chapter with its navigation, the whole book for printing, and a source file.

use super::chapters::{Chapter, README, Section};
use super::highlight;
use simnet::page::escape_html;

const STYLE: &str = include_str!("book.css");
const SCRIPT: &str = include_str!("book.js");
const BLOCKS_SCRIPT: &str = include_str!("blocks.js");
/// The name of the page that holds the whole book.
pub const WHOLE_BOOK: &str = "print.html";
/// The markup before the address of the style sheet, by which [`is_generated`] recognizes a page.
const STYLE_LINK: &str =
    "<meta name=\"color-scheme\" content=\"light dark\">\n<link rel=\"stylesheet\" href=\"";

/// Returns an HTML document. `root` is the path from the page to the book's directory.
fn document(title: &str, root: &str, class: &str, body: &str) -> String {
    let title = escape_html(title);
    format!(
        "<!doctype html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n<title>{title}</title>\n\
         <meta name=\"viewport\" content=\"width=device-width\">\n{STYLE_LINK}{root}book.css\">\n</head>\n\
         <body class=\"{class}\">\n{body}<script src=\"{root}blocks.js\"></script>\n</body>\n</html>\n"
    )
}

/// Returns the relative URL of the book's directory, as seen from the page at `path_in_book`.
pub fn path_to_root(path_in_book: &str) -> String {
    "../".repeat(path_in_book.matches('/').count())
}

/// Returns whether `html` is a page of a book.
pub fn is_generated(html: &str) -> bool {
    html.contains(STYLE_LINK) && html.contains("book.css\">\n")
}

/// Returns the full page for `chapters[position]`. Scripts are separate files that work from `file://` URLs.
pub fn chapter(chapters: &[&Chapter], position: usize, content: &str) -> String {
    let current = chapters[position];
    let mut title = current.full_title();
    let mut footer = String::new();
    if current.file != README {
        title = format!("{title} · {}", book_title(chapters));
    }
    if position > 0 {
        footer.push_str(&neighbor(chapters[position - 1], "prev", "Previous"));
    }
    if let Some(next) = chapters.get(position + 1) {
        footer.push_str(&neighbor(next, "next", "Next"));
    }

    // The sidebar lists the pages of the current lab only.
    let mut listed = chapters.to_vec();
    listed.retain(|chapter| !chapter.is_nested() || chapter.lab == current.lab);
    let contents = contents(&listed, |chapter| sidebar_entry(chapter, chapter.file == current.file));
    let breadcrumb = breadcrumb(chapters, current, |readme| readme.page.clone());
    let body = format!(
        "<a class=\"skip\" href=\"#chapter.text\">Skip to the text</a>\n\
         <input type=\"checkbox\" id=\"menu\">\n<label for=\"menu\">Contents</label>\n\
         <nav aria-label=\"Contents\">\n\
         <input type=\"search\" placeholder=\"Search  /\" aria-label=\"Search the book\" hidden>\n\
         <p role=\"status\"></p>\n<ol class=\"found\" hidden></ol>\n{contents}\
         <a class=\"print\" href=\"{WHOLE_BOOK}\">The whole book, for printing</a>\n\
         <label class=\"shortcut\" hidden><input type=\"checkbox\" checked> The / key starts a search</label>\n</nav>\n\
         <main id=\"chapter.text\" tabindex=\"-1\">\n<article>\n{breadcrumb}{content}</article>\n\
         <footer>{footer}</footer>\n</main>\n\
         <script src=\"book.js\"></script>\n"
    );
    document(&title, "", "chapter", &body)
}

fn book_title<'a>(chapters: &[&'a Chapter]) -> &'a str {
    chapters.iter().find(|chapter| chapter.file == README).unwrap_or(&chapters[0]).title()
}

/// Returns the link from a lab's page to its README, or nothing for any other chapter. `address` returns the URL
/// of the README.
fn breadcrumb(chapters: &[&Chapter], chapter: &Chapter, address: impl Fn(&Chapter) -> String) -> String {
    match chapters.iter().find(|other| other.lab == chapter.lab) {
        Some(readme) if chapter.is_nested() => format!(
            "<p class=\"breadcrumb\"><a href=\"{}\">{}</a></p>\n",
            escape_html(&address(readme)),
            escape_html(readme.title())
        ),
        _ => String::new(),
    }
}

/// Returns the link to the previous or the next chapter.
fn neighbor(chapter: &Chapter, relation: &str, label: &str) -> String {
    let page = escape_html(&chapter.page);
    let title = escape_html(&chapter.full_title());
    format!("<a class=\"{relation}\" rel=\"{relation}\" href=\"{page}\"><small>{label}</small>{title}</a>")
}

/// Returns the page with a table of contents and all chapters. `render` returns the HTML of a chapter.
pub fn whole_book(chapters: &[&Chapter], render: impl Fn(&Chapter) -> String) -> String {
    let title = book_title(chapters);
    let contents = contents(chapters, |chapter| {
        let anchor = escape_html(&chapter.anchor_in_whole_book(""));
        format!("<a href=\"#{anchor}\">{}</a>", escape_html(chapter.title()))
    });

    let mut body = format!("<main>\n<header>\n<h1>{}</h1>\n{contents}</header>\n", escape_html(title));
    for chapter in chapters {
        let anchor = escape_html(&chapter.anchor_in_whole_book(""));
        let breadcrumb =
            breadcrumb(chapters, chapter, |readme| format!("#{}", readme.anchor_in_whole_book("")));
        body.push_str(&format!("<article id=\"{anchor}\">\n{breadcrumb}{}</article>\n", render(chapter)));
    }
    body.push_str("</main>\n");
    document(title, "", "whole", &body)
}

/// Returns a page that displays a linked source file.
pub fn source(file: &str, path_in_book: &str, text: &str) -> String {
    let root = path_to_root(path_in_book);
    let extension = file.rsplit('.').next().unwrap_or(file);
    let code = highlight::html(extension, text);
    let body = format!("<h1>{}</h1>\n<pre><code>{code}</code></pre>\n", escape_html(file));
    document(file, &root, "source", &body)
}

/// Returns the table of contents. `entry` returns the HTML for a chapter.
fn contents(chapters: &[&Chapter], entry: impl Fn(&Chapter) -> String) -> String {
    let mut list = "<ul class=\"chapters\">\n".to_owned();
    let mut group = "";
    for chapter in chapters {
        if chapter.group != group {
            group = chapter.group;
            list.push_str(&format!("<li class=\"group\">{group}</li>\n"));
        }
        let class = if chapter.is_nested() { " class=\"nested\"" } else { "" };
        list.push_str(&format!("<li{class}>{}</li>\n", entry(chapter)));
    }
    list + "</ul>\n"
}

/// Returns the sidebar's link to a chapter, followed by links to its sections if it is the current one.
fn sidebar_entry(chapter: &Chapter, is_current: bool) -> String {
    let page = escape_html(&chapter.page);
    let title = escape_html(without_hours(chapter.title()));
    if !is_current {
        return format!("<a href=\"{page}\">{title}</a>");
    }

    let mut entry =
        format!("<a href=\"{page}\" aria-current=\"page\">{title}</a>\n<ul class=\"sections\">\n");
    for Section { level, id, title, .. } in &chapter.sections {
        if matches!(level, 2 | 3) {
            let id = escape_html(id);
            let title = escape_html(title);
            entry.push_str(&format!("<li class=\"h{level}\"><a href=\"#{id}\">{title}</a></li>\n"));
        }
    }
    entry + "</ul>\n"
}

/// Removes the estimate from a title such as `Part A: The acceptor (2 hours)`.
fn without_hours(title: &str) -> &str {
    match title.rsplit_once(" (") {
        Some((start, end)) if end.ends_with(" hours)") || end.ends_with(" hour)") => start,
        _ => title,
    }
}

/// Returns the name and contents of each asset that all pages share.
pub fn files(chapters: &[&Chapter]) -> [(&'static str, String); 4] {
    // Each index entry is [URL, chapter, section, text]. The index is a script and not a JSON file, because
    // browsers do not let a `file://` page fetch data.
    let sections = chapters.iter().flat_map(|chapter| {
        chapter.sections.iter().map(move |section| {
            let words: Vec<&str> = section.text.split_whitespace().collect();
            [
                format!("{}#{}", chapter.page, section.id),
                chapter.full_title(),
                section.title.clone(),
                words.join(" "),
            ]
        })
    });
    let index = serde_json::json!(sections.collect::<Vec<_>>());
    [
        ("book.css", STYLE.to_owned()),
        ("book.js", SCRIPT.to_owned()),
        ("blocks.js", BLOCKS_SCRIPT.to_owned()),
        ("search.js", format!("const SECTIONS = {index};\n")),
    ]
}
