import ArgumentParser
import Testing

@testable import FlotillaExporter
@testable import FlotillaServing

@Suite struct ServiceProgramTests {
    private func end(_ arguments: [String]) -> (text: String, status: Int32)? {
        do {
            var command = try ExporterCommand.parseAsRoot(arguments)
            try command.run()
            return nil
        } catch { return ServiceProgram.end(ExporterCommand.self, error) }
    }

    @Test func `invalid usage exits with status 2, which systemd does not restart`() throws {
        let refusal = try #require(end(["--nonsense"]))
        #expect(refusal.status == 2 && refusal.text.contains("Unknown option '--nonsense'"))
        #expect(ServiceProgram.end(ExporterCommand.self, ExitCode(1)) == ("", 1))
    }

    @Test func `--help exits with status 0`() throws {
        let help = try #require(end(["--help"]))
        #expect(help.status == 0 && help.text.contains("USAGE"))
    }
}
