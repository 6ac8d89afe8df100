import FlotillaServing
import FlotillaWire
import Logging
import Testing

/// Tests parsing of service settings from options and environment variables, including stray whitespace and mixed case.
@Suite struct ServiceSettingsTests {
    private let settings = ServiceSettings(environment: [
        "FLOTILLA_ENDPOINTS": "10.0.0.1:1, 10.0.0.2:2\r", "FLOTILLA_LOG_LEVEL": "", "FLOTILLA_KEEP": "7\r",
        "FLOTILLA_SNAPSHOTS_ONLY": "True",
    ])

    @Test func `case and surrounding whitespace are ignored, and an empty variable is unset`() throws {
        #expect(try settings.endpoints([]).map(\.description) == ["10.0.0.1:1", "10.0.0.2:2"])
        #expect(try settings.number("keep", nil, in: 1...9) == 7)
        #expect(try settings.flag("snapshots-only", false))
        #expect(try settings.choice("log-level", nil, of: Logger.Level.self) == nil)
        #expect(try settings.choice("log-level", "WARNING", of: Logger.Level.self) == .warning)
        #expect(throws: ServiceSettingError.self) { try settings.choice("log-level", "loud", of: Logger.Level.self) }
    }

    @Test func `a trailing CR is trimmed from text, and malformed paths and lists are rejected`() throws {
        let settings = ServiceSettings(environment: ["FLOTILLA_DETAILS": "*\r", "FLOTILLA_DATABASE": "a.sqlite\r"])
        #expect(settings.text("details", nil) == "*")
        #expect(throws: ServiceSettingError.self) { try settings.path("database", nil) }
        #expect(throws: ServiceSettingError.self) { try settings.list("clusters", ",") }
        #expect(throws: ServiceSettingError.self) { try settings.endpoints(["a:1 b:2"]) }
    }
}
