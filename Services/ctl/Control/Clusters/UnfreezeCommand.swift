import ArgumentParser
import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

struct UnfreezeCommand: ControlCommand {
    static let configuration = CommandConfiguration(
        commandName: "unfreeze", abstract: "Makes a frozen copy of a backup an ordinary cluster.",
        discussion: """
            A backup of an application's state machine that is restored under another name only answers queries. After \
            this command, the copy takes commands, fires its timers and calls handlers. It may therefore repeat what \
            the original cluster did after the backup, such as a payment.
            """)

    @Argument(help: "The cluster's name.") var name: String
    @OptionGroup var global: GlobalOptions

    func validate() throws {
        do { _ = try ClusterName(name) } catch { throw ValidationError("\(error)") }
    }

    func execute(_ context: ControlContext) async throws {
        try await global.withClient(context, about: name) { try await $0.unfreezeCluster(try ClusterName(name)) }
        if global.output == .json { try context.json(["live": name]) } else { context.output.line("\(name) is live") }
    }
}
