import Foundation

/// The runbook as a web page, so that the links of the status page work on a host without the manual.
enum RunbookPage {
    static let html = page(of: String(decoding: PackageResources.runbook_md, as: UTF8.self))

    /// Converts the headings, paragraphs, list items and code of a Markdown text to HTML. A link to another page of the
    /// manual becomes text that names the page.
    static func page(of markdown: String) -> String {
        let text = markdown.replacing("&", with: "&amp;").replacing("<", with: "&lt;").replacing("\"", with: "&quot;")
        let parts = text.split(separator: /(?m)^ *```.*\n/, omittingEmptySubsequences: false)
        let body = parts.enumerated().map { number, part in
            number.isMultiple(of: 2)
                ? part.split(separator: /\n\n+|\n(?= *(?:-|\d+\.) |\|)/).map(block).joined() : "<pre>\(part)</pre>"
        }
        return """
            <!doctype html><html lang="en"><meta charset="utf-8"><title>Flotilla runbook</title>
            <meta name="viewport" content="width=device-width, initial-scale=1"><link rel="icon" href="data:,">
            <style>:root { color-scheme: light dark; } h3:target { color: #c0362c; } pre { overflow-x: auto; }
            body { max-width: 760px; margin: 0 auto; padding: 0 16px 80vh; font: 15px/1.5 system-ui, sans-serif;
            overflow-wrap: anywhere; }</style>
            \(body.joined())
            """
    }

    private static func block(_ text: Substring) -> String {
        if let heading = text.wholeMatch(of: /\s*(#{1,6}) (.*)\s*/) {
            let (level, anchor) = (heading.1.count, heading.2.lowercased().replacing(" ", with: "-"))
            return "<h\(level) id=\"\(anchor)\">\(heading.2)</h\(level)>\n"
        }
        let inline = String(text).replacing(/`([^`]+)`/) { "<code>\($0.1)</code>" }
            .replacing(/\*\*([^*]+)\*\*/) { "<b>\($0.1)</b>" }
            .replacing(/\[([^\]]+)\]\(([^)]+)\)/) {
                $0.2.hasPrefix("#") ? "<a href=\"\($0.2)\">\($0.1)</a>" : "\($0.1) (docs/\($0.2))"
            }
        return "<p>\(inline)</p>\n"
    }
}
