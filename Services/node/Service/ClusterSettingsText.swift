import FlotillaKernel
import FlotillaText
import FlotillaWire

/// Parses the `cluster-settings` setting, whose entries override settings for specific clusters, as in
/// `jobs-*:log-tail-entries=100000`.
enum ClusterSettingsText {
    /// A setting that can be overridden per cluster, and the range of its valid values.
    private struct Setting {
        var key: SettingKey
        var path: WritableKeyPath<ClusterSettings, Int?>
        var range: ClosedRange<Int> = 1...(.max)
    }

    private static var settings: [Setting] {
        [
            Setting(key: .snapshotIntervalBytes, path: \.snapshotBytes),
            Setting(key: .snapshotIntervalEntries, path: \.snapshotInterval),
            Setting(key: .checkpointIntervalEntries, path: \.checkpointInterval),
            Setting(key: .logTailEntries, path: \.logTail),
            Setting(key: .segmentMaxEntries, path: \.segmentMaxEntries, range: 1...(1 << 24)),
            Setting(key: .segmentMaxBytes, path: \.segmentMaxBytes, range: 4_096...(1 << 30)),
        ]
    }

    static func read(_ layers: SettingLayers) throws -> [String: ClusterSettings] {
        var clusters: [String: ClusterSettings] = [:]
        for text in layers.list(.clusterSettings) {
            let (pattern, name, value) = try parts(of: text)
            guard let setting = settings.first(where: { $0.key.rawValue == name }) else {
                let names = settings.map(\.key.rawValue).joined(separator: ", ")
                throw SettingError(.clusterSettings, "'\(text)': '\(name)' is not one of \(names)")
            }
            guard let number = Int(value), setting.range.contains(number) else {
                let most = setting.range.upperBound == .max ? "" : " to \(setting.range.upperBound)"
                throw SettingError(
                    .clusterSettings,
                    "'\(text)': '\(value)' is not a whole number from \(setting.range.lowerBound)\(most)"
                )
            }
            guard clusters[pattern]?[keyPath: setting.path] == nil else {
                throw SettingError(.clusterSettings, "\(pattern) has \(name) twice")
            }
            clusters[pattern, default: ClusterSettings()][keyPath: setting.path] = number
        }
        return clusters
    }

    /// Returns a note for each pattern that has a `*` before its last character. Such a `*` is matched literally here,
    /// although it is a wildcard elsewhere in Flotilla.
    static func notes(on layers: SettingLayers) throws -> [String] {
        try read(layers).keys.sorted().filter { $0.dropLast().utf8.contains(UInt8(ascii: "*")) }.map {
            "cluster-settings: in '\($0)' only a * at the end stands for any characters"
        }
    }

    private static func parts(of text: String) throws -> (pattern: String, name: String, value: String) {
        // Split at the last colon, because a cluster's name may contain colons but a setting's name cannot.
        guard let equals = text.lastIndex(of: "="), let colon = text[..<equals].lastIndex(of: ":") else {
            throw SettingError(.clusterSettings, "'\(text)' is not in the form NAME:SETTING=VALUE")
        }
        let pattern = TypedText.word(text[..<colon])
        let name = pattern.hasSuffix("*") ? String(pattern.dropLast()) : pattern
        if !name.isEmpty || !pattern.hasSuffix("*") {
            do { _ = try ClusterName(name) } catch { throw SettingError(.clusterSettings, "'\(text)': \(error)") }
        }
        let setting = TypedText.word(text[text.index(after: colon)..<equals])
        return (pattern, setting, TypedText.word(text[text.index(after: equals)...]))
    }
}
