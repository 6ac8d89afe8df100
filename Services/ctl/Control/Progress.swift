import FlotillaCommandLine

/// A progress line on a terminal. Nothing is shown if the output is not a terminal.
struct Progress {
    private static let interval: Duration = .milliseconds(200)

    private let output: ControlOutput
    private var next = ContinuousClock.now
    private var isShown = false

    init(_ output: ControlOutput) { self.output = output }

    /// Replaces the line's text, at most once per `interval`.
    mutating func show(_ text: @autoclosure () -> String) {
        guard output.isTerminal, ContinuousClock.now >= next else { return }
        next = .now + Self.interval
        isShown = true
        output.write(Array("\r\(text())\u{1B}[K".utf8))
    }

    /// Erases the progress line, so that other output can be printed.
    mutating func clear() {
        guard isShown else { return }
        isShown = false
        output.write(Array("\r\u{1B}[K".utf8))
    }
}
