import CFlotilla
import Synchronization

/// Counts and describes the traps that this process has survived.
enum SurvivedTraps {
    /// Each trap leaks a thread's stack, and makes the Swift runtime copy all earlier messages. The limit is random, so
    /// that the nodes of a fleet do not all terminate at the same time.
    private static let countMax = Int.random(in: 100...1_000)
    private static let count = Atomic(0)
    /// The Swift runtime's accumulated messages after the last trap.
    private static let messages = Mutex("")

    static var allowsMore: Bool { count.load(ordering: .relaxed) < countMax }

    /// Counts a trap, and returns its reason.
    ///
    /// - Parameter isAlone: Whether no other thread can trap now. A trap can free the buffer with the runtime's messages.
    static func add(at instruction: UInt, isAlone: Bool) -> String {
        count.add(1, ordering: .relaxed)
        if isAlone, let all = flotilla_fatal_messages().map({ String(cString: $0) }),
            messages.withLock({ exchange(&$0, with: all) }) != all, let last = all.split(separator: "\n").last
        {
            return String(last.prefix(1_024))
        }
        // Optimized code has no message for most checks.
        let guess = "a check has failed, such as for nil, an index, an overflow or a division by zero"
        var offset: UInt = 0
        guard let file = flotilla_place_of(UnsafeRawPointer(bitPattern: instruction), &offset) else { return guess }
        return
            "\(guess). `llvm-symbolizer -e \(String(cString: file)) 0x\(String(offset, radix: 16))` names it and its line"
    }
}
