import FlotillaWire
import Synchronization

/// The index of the entry that an application's state machine is applying. Other threads read it to name an entry that
/// never finishes.
package final class ApplyProgress: ApplyObserver {
    private let storage = Atomic<UInt64>(0)

    package init() {}

    package var index: LogIndex { LogIndex(storage.load(ordering: .relaxed)) }

    package func begin(_ index: LogIndex) { storage.store(index.rawValue, ordering: .relaxed) }
}
