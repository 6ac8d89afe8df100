import ArgumentParser

/// The `flotilla-simulate` command. Its subcommands run simulations, and insert deliberate bugs into the sources to
/// test the simulator itself.
package struct SimulatorCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "flotilla-simulate",
        abstract: "Simulates a fleet of nodes in one thread, with network and disk faults.",
        subcommands: [RunCommand.self, PlantCommand.self, TryCommand.self], defaultSubcommand: RunCommand.self)

    package init() {}
}
