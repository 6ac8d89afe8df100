import ArgumentParser
import Flotilla
import FlotillaCommandLine
import FlotillaText
import NIOCore

struct TreeCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "tree",
        abstract: "Draws a path in a tree and its descendants. Exits with 1 if the path is not found.",
        discussion: "Values are truncated to 60 bytes. Use 'list' for full values and keys that don't begin with /.")

    @Argument(help: "The path.") var path = "/"
    @Option(
        help: ArgumentHelp("The maximum number of keys to draw. Exits with 5 if there are more.", valueName: "count"))
    var limit = 10_000
    @OptionGroup var global: GlobalOptions

    /// The path to draw. A trailing slash, as is customary for directories in a shell, is removed.
    private var top: TreePath {
        TreePath(encoded: path.count > 1 && path.hasSuffix("/") ? String(path.dropLast()) : path)
    }

    func validate() throws {
        guard limit > 0 else { throw ValidationError("--limit \(limit): must be at least 1") }
        do { try top.check() } catch { throw ValidationError(error.message) }
    }

    func execute(_ context: ControlContext) async throws {
        var drawing = TreeDrawing(top: top)
        let isCut = try await global.withClient(context) { client in
            for try await item in try await global.cluster(client, Tree.registryName, of: Tree.self).list("\(top)/**") {
                guard drawing.rows.count < limit else { return true }
                drawing.add(item)
            }
            return false
        }
        guard !drawing.rows.isEmpty || top == .root else {
            throw ControlFailure(ControlFailure.refused, "not found: \(top)", code: .notFound)
        }
        switch global.output {
        case .json: try context.json(drawing.rows.map(\.view))
        case .text: for line in drawing.lines { context.output.line(line) }
        }
        if isCut { throw ControlFailure(ControlFailure.incomplete, "there are more than \(limit) keys (--limit)") }
    }
}

/// Draws paths with lines between parents and children.
private struct TreeDrawing {
    struct View: Encodable {
        var path: String
        var preview: String
        var bytes: Int
        var lifetime: String?
    }

    /// The maximum depth of the drawing. The remaining components of a deeper path are drawn as a single name.
    private static let depthMax = 32

    let top: TreePath
    private(set) var rows: [(parts: [Tree.Key], view: View)] = []

    init(top: TreePath) { self.top = top }

    mutating func add(_ item: Tree.Item) {
        let parts = item.key.bytes.dropFirst(top.key.bytes.count)
            .split(separator: UInt8(ascii: "/"), maxSplits: Self.depthMax, omittingEmptySubsequences: false)
        let lifetime: String? =
            switch item.lifetime {
            case .forever: nil
            case .seconds(let seconds): "ttl \(seconds)"
            case .lease(let lease): "lease \(lease.id)"
            case .whileExists(let owner): "while \(Self.escaped(owner.key.bytes)) exists"
            }
        let value = item.value.readableBytesView
        let preview = Self.escaped(value.prefix(60)) + (value.count > 60 ? "…" : "")
        let view = View(path: item.path.description, preview: preview, bytes: value.count, lifetime: lifetime)
        rows.append((parts.dropFirst().map { Tree.Key(Array($0)) }, view))
    }

    var lines: [String] { draw(Array(rows.indices), depth: 0, title: top.description, indent: "") }

    private func draw(_ positions: [Int], depth: Int, title: String, indent: String) -> [String] {
        let own = positions.first { rows[$0].parts.count == depth }.map { rows[$0].view }
        var lines = [title + (own.map { " = \($0.preview)" } ?? "") + (own?.lifetime.map { "  (\($0))" } ?? "")]
        let below = positions.filter { rows[$0].parts.count > depth }
        let children = Dictionary(grouping: below) { rows[$0].parts[depth] }.sorted { $0.key < $1.key }
        for (name, positions) in children {
            let (branch, stem) = name == children.last?.key ? ("└── ", "    ") : ("├── ", "│   ")
            lines += draw(
                positions, depth: depth + 1, title: indent + branch + Self.escaped(name.bytes), indent: indent + stem)
        }
        return lines
    }

    private static func escaped(_ bytes: some Sequence<UInt8>) -> String {
        var text: [UInt8] = []
        EscapedText.append(Array(bytes), to: &text)
        return String(decoding: text, as: UTF8.self)
    }
}
