import CFlotilla
import Synchronization

/// Finds out why Swift has trapped.
enum TrapReason {
    /// How many bytes of the runtime's messages belong to earlier traps.
    private static let seenBytes = Mutex(0)

    /// Swift's own message. Optimized code has none for most checks, but its debug information names them.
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
