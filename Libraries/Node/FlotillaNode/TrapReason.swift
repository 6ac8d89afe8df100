import CFlotilla
import Synchronization

/// Describes the cause of a Swift runtime trap.
enum TrapReason {
    /// The number of bytes of the Swift runtime's accumulated fatal error messages that were already reported for
    /// earlier traps.
    private static let seenBytes = Mutex(0)

    /// Returns the Swift runtime's message for the latest trap. Optimized code has no message for most checks, so the
    /// fallback text explains how to look up `instruction` in the debug information.
    static func text(at instruction: UnsafeRawPointer?) -> String {
        let message = seenBytes.withLock { seen in
            let all = flotilla_fatal_messages().map { String(cString: $0) } ?? ""
            return String(
                decoding: all.utf8.dropFirst(exchange(&seen, with: all.utf8.count)).prefix(1_024), as: UTF8.self)
        }
        guard message.isEmpty else { return message.split(whereSeparator: \.isNewline).joined(separator: " ") }
        let guess = "a check has failed, such as for nil, an index, an overflow or a division by zero"
        var offset: UInt = 0
        guard let file = flotilla_place_of(instruction, &offset) else { return guess }
        return
            "\(guess). `llvm-symbolizer -e \(String(cString: file)) 0x\(String(offset, radix: 16))` names it and its line"
    }
}
