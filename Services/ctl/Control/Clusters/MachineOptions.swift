import ArgumentParser
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// The options that choose the state machine of a new cluster and its settings.
struct MachineOptions: ParsableArguments {
    @Option(help: "The state machine of a new cluster: kv, tree, counter, queue, locks, or your own.")
    var machine = "kv"
    @Option(
        name: .customLong("set"),
        help: ArgumentHelp(
            "A setting for a new queue or tree; may be repeated. Defaults are in parentheses. For a queue: "
                + "deliveries-max (20; or unlimited), messages-max (10000000) and bytes-max (17179869184). For a tree: max-bytes "
                + "(2147483648), history-seconds (3600; 0 for no time limit), history-bytes (268435456) and "
                + "first-revision (1).",
            valueName: "name=number"))
    var settings: [String] = []

    func validate() throws { _ = try configuration() }

    /// Returns the state machine's settings from `--set` in encoded form. A queue always stores its limits,
    /// because it would otherwise have lower ones.
    func configuration() throws -> ByteBuffer {
        guard !settings.isEmpty || machine == Queue.registryName else { return ByteBuffer() }
        switch machine {
        case Queue.registryName: return try encoded(Queue.Settings(), Self.apply)
        case Tree.registryName: return try encoded(Tree.Settings(), Self.apply)
        default: throw ValidationError("--set applies only to a queue or a tree, not to the state machine '\(machine)'")
        }
    }

    private func encoded<Settings: WireCodable>(
        _ defaults: Settings, _ apply: (String, inout Settings) throws -> Void
    ) throws -> ByteBuffer {
        var chosen = defaults
        for setting in settings { try apply(setting, &chosen) }
        guard Set(settings.map { $0.prefix { $0 != "=" } }).count == Set(settings).count else {
            throw ValidationError("--set gives one setting two values")
        }
        var buffer = ByteBuffer()
        chosen.encode(into: &buffer)
        // Validate the settings by decoding them now. Otherwise, the state machine would reject them only when the
        // cluster starts.
        do { _ = try Settings(wholePiece: buffer) } catch { throw ValidationError("--set: \(error)") }
        return buffer
    }

    private static func apply(_ setting: String, _ tree: inout Tree.Settings) throws {
        do { try tree.assign(setting) } catch { throw ValidationError("--set \(error.message)") }
    }

    private static func apply(_ setting: String, _ queue: inout Queue.Settings) throws {
        guard setting != "deliveries-max=unlimited" else { return queue.deliveriesMax = .max }
        let parts = setting.split(separator: "=", maxSplits: 1)
        guard parts.count == 2, let number = Int(parts[1]), number > 0 else {
            throw ValidationError("--set '\(setting)' must have the form name=number, with a number above 0")
        }
        switch parts[0] {
        case "deliveries-max":
            guard let count = UInt32(exactly: number) else {
                throw ValidationError("--set '\(setting)': the value must be at most \(UInt32.max)")
            }
            queue.deliveriesMax = count
        case "messages-max": queue.messagesMax = number
        case "bytes-max": queue.bytesMax = number
        default:
            throw ValidationError(
                "--set '\(setting)': the settings of a queue are deliveries-max, messages-max and bytes-max")
        }
    }
}
