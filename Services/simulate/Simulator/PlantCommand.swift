import ArgumentParser

/// The `plant` subcommand, which copies the sources and inserts all mutants (deliberate bugs), each guarded by a
/// run-time switch.
package struct PlantCommand: ParsableCommand {
    package static let configuration = CommandConfiguration(
        commandName: "plant",
        abstract: "Copies the sources, inserts all mutants (deliberate bugs), and prints their names.",
        discussion: """
            In a program built from the copy, the variable \(PlantedSources.variable) selects the active mutant.
            """)

    @Option(help: "The repository to copy.")
    var sources = "."
    @Option(help: "The directory with the .mutant files.")
    var mutants = "Tests/Mutants"
    @Option(help: "The directory for the copy.")
    var into: String

    package init() {}

    package mutating func run() throws {
        let mutants = try MutantFiles.read(from: mutants)
        let planted = try MutantFiles.plant(mutants, inSourcesAt: sources)
        try MutantFiles.copy(sources, to: into, with: planted)
        for mutant in mutants { print(mutant.name) }
    }
}
