import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaMachine
import FlotillaMachines
import FlotillaWire

struct CounterCommand: ParsableCommand {
    static let configuration = CommandConfiguration(
        commandName: "counter",
        abstract: "Reads and changes a counter. Select the counter's cluster with --cluster.",
        subcommands: [Add.self, Get.self])

    struct Add: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Adds a number and prints the new value.")

        @Argument(help: "The amount to add; may be negative.") var amount: Int64
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let result = try await global.withClient(context) { client in
                try await global.cluster(client, "counter", of: Counter.self).process(Counter.Command(amount: amount))
            }
            if global.output == .json {
                try context.json(CounterView(value: result.reply, index: result.index.rawValue))
            } else {
                context.output.line("\(result.reply)")
            }
        }
    }

    struct Get: ControlCommand {
        static let configuration = CommandConfiguration(abstract: "Prints the value.")

        @Option(help: "The consistency level of the read (default: consistent).") var consistency: QueryConsistency?
        @OptionGroup var global: GlobalOptions

        func execute(_ context: ControlContext) async throws {
            let value = try await global.withClient(context) { client in
                try await global.cluster(client, "counter", of: Counter.self).query(
                    Nothing(), consistency: consistency ?? .consistent)
            }
            if global.output == .json {
                try context.json(CounterView(value: value))
            } else {
                context.output.line("\(value)")
            }
        }
    }
}

/// The JSON output of `counter add` and `counter get`.
struct CounterView: Encodable {
    var value: Int64
    var index: UInt64?
}
