import CYaml
import FlotillaText
import Foundation
import Yams

/// Reads a node's YAML or JSON configuration file.
enum SettingsDocument {
    private static let bytesMax = 1 << 20
    /// The settings need two levels. The rest lets `SettingLayers` explain a misplaced setting.
    private static let depthMax = 8

    /// Returns the settings in a file, or throws `SettingError`.
    static func mapping(in file: String) throws -> Node.Mapping {
        // Replace no-break spaces around keys with ordinary spaces. Text copied from a web page may contain them, and
        // YAML does not treat them as whitespace.
        let text = try text(of: file).replacing(/(?m)^[ \u{A0}]*[a-z-]+:[ \u{A0}]+/) {
            $0.output.replacing("\u{A0}", with: " ")
        }
        if let finding = excess(in: text) { throw SettingError(key: "config", "\(file): \(finding)") }
        let node: Node?
        do { node = try Yams.compose(yaml: text) } catch {
            // The parser's error spans several lines and marks the position with `^`. Join the lines and drop the
            // marker.
            let lines = "\(error)".split(whereSeparator: \.isNewline).map { TypedText.word($0) }
            let reason = lines.filter { $0 != "^" }.joined(separator: " ")
            throw SettingError(key: "config", "\(file) is neither YAML nor JSON: \(reason.prefix(500))")
        }
        guard let node else { return [:] }
        guard let mapping = node.mapping else {
            throw SettingError(key: "config", "\(file) has no settings; each is written NAME: VALUE")
        }
        return mapping
    }

    private static func text(of file: String) throws -> String {
        do {
            let bytes =
                try FileHandle(forReadingFrom: URL(fileURLWithPath: file)).read(upToCount: bytesMax + 1) ?? Data()
            guard bytes.count <= bytesMax else { throw FileFinding("it is larger than the limit of \(bytesMax) bytes") }
            var (decoder, text) = (TextDecoder(nil, advice: "save the file as UTF-8"), [UInt8]())
            try decoder.decode(Array(bytes), isLast: true, into: &text)
            return String(decoding: text, as: UTF8.self)
        } catch let finding as FileFinding {
            throw SettingError(key: "config", "can't read \(file): \(finding)")
        } catch {
            throw SettingError(key: "config", "can't read \(file): \(error.localizedDescription)")
        }
    }

    /// Finds structure that no setting needs, and whose size Yams does not limit: it recurses into nested values, and
    /// expands the aliases in a key. Syntax errors are left to Yams.
    private static func excess(in text: String) -> FileFinding? {
        var (text, parser, event) = (text, yaml_parser_t(), yaml_event_t())
        return text.withUTF8 { bytes in
            withUnsafeMutablePointer(to: &parser) { parser in
                yaml_parser_initialize(parser)
                defer { yaml_parser_delete(parser) }
                yaml_parser_set_input_string(parser, bytes.baseAddress, bytes.count)
                // For each open list or mapping: whether it is a mapping, and how many nodes it has so far.
                var open: [(isMapping: Bool, count: Int)] = []
                while yaml_parser_parse(parser, &event) != 0, event.type != YAML_NO_EVENT {
                    let (type, line) = (event.type, event.start_mark.line + 1)
                    yaml_event_delete(&event)
                    let opens = type == YAML_MAPPING_START_EVENT || type == YAML_SEQUENCE_START_EVENT
                    if type == YAML_MAPPING_END_EVENT || type == YAML_SEQUENCE_END_EVENT {
                        open.removeLast()
                    } else if let (isMapping, count) = open.last {
                        guard type == YAML_SCALAR_EVENT || !isMapping || count % 2 == 1 else {
                            return FileFinding(line: line, "the name of a setting must be text")
                        }
                        open[open.count - 1].count += 1
                    }
                    if opens { open.append((type == YAML_MAPPING_START_EVENT, 0)) }
                    if open.count > depthMax { return FileFinding(line: line, "the values are nested too deeply") }
                }
                return nil
            }
        }
    }
}
