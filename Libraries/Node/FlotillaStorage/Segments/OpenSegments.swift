import FlotillaWire
import Synchronization

/// A cache of open segment files. When the cache is over capacity, the least recently used file is closed.
///
/// No method waits for I/O while holding the lock. A file that is in use stays open until its last user has released
/// it, even if its segment was deleted.
final class OpenSegments: Sendable {
    private struct Key: Hashable {
        var uid: ServerUID
        var number: UInt64
        var salt: UInt64

        init(_ segment: Segment) {
            uid = segment.uid
            number = segment.number
            salt = segment.salt
        }
    }

    private struct Slot {
        var key: Key
        var users = 1
        var lastUse: UInt64
    }

    private struct State {
        var slots: [OpenFile: Slot] = [:]
        /// The file that `acquire` returns for each segment. Files that are only in `slots` are closed when their last
        /// user releases them.
        var current: [Key: OpenFile] = [:]
        var uses: UInt64 = 0
    }

    private let capacity: Int
    private let files: AsyncFiles
    private let state = Mutex(State())

    /// - Parameter capacity: the maximum number of open files. The limit is exceeded only while all files are in use.
    init(capacity: Int, files: AsyncFiles) {
        precondition(capacity > 0, "a cache that holds nothing")
        self.capacity = capacity
        self.files = files
    }

    /// The number of open files.
    var count: Int { state.withLock { $0.slots.count } }

    /// Returns the file of a segment, or `nil` if the file is not open. The caller must release the file after use.
    func acquire(_ segment: Segment) -> OpenFile? {
        state.withLock { state in
            guard let file = state.current[Key(segment)], let place = state.slots.index(forKey: file) else {
                return nil
            }
            state.uses += 1
            state.slots.values[place].users += 1
            state.slots.values[place].lastUse = state.uses
            return file
        }
    }

    /// Adds an open file to the cache, replacing any other file of the same segment. The file counts as acquired, so
    /// the caller must release it.
    func add(_ file: OpenFile, for segment: Segment) async {
        await closeSurplus { state in
            state.uses += 1
            state.slots[file] = Slot(key: Key(segment), lastUse: state.uses)
            state.current[Key(segment)] = file
        }
    }

    /// Releases a file after use.
    func release(_ file: OpenFile) async {
        await closeSurplus { state in
            guard let place = state.slots.index(forKey: file) else {
                preconditionFailure("a file that nobody has taken")
            }
            state.slots.values[place].users -= 1
        }
    }

    /// Closes the files of a member's deleted segments once they are no longer in use. If `numbers` is `nil`, closes
    /// all of the member's segment files.
    func forget(_ uid: ServerUID, numbers: [UInt64]?) async {
        await closeSurplus { state in
            let keys = state.current.keys.filter { $0.uid == uid && numbers?.contains($0.number) ?? true }
            for key in keys { state.current[key] = nil }
        }
    }

    /// Applies `change` to the state, and then closes unused files that are obsolete or exceed the capacity.
    private func closeSurplus(after change: (inout State) -> Void) async {
        let surplus = state.withLock { state in
            change(&state)
            var surplus: [OpenFile] = []
            while let (file, slot) = nextToClose(in: state) {
                state.slots[file] = nil
                if state.current[slot.key] == file { state.current[slot.key] = nil }
                surplus.append(file)
            }
            return surplus
        }
        // The files were only read, so a failed close loses nothing.
        for file in surplus { _ = try? await files.perform(.close(file)) }
    }

    private func nextToClose(in state: State) -> (key: OpenFile, value: Slot)? {
        func oldest(where condition: (OpenFile, Slot) -> Bool) -> (key: OpenFile, value: Slot)? {
            var found: (key: OpenFile, value: Slot)?
            for (file, slot) in state.slots where slot.users == 0 && slot.lastUse < found?.value.lastUse ?? .max {
                if condition(file, slot) { found = (file, slot) }
            }
            return found
        }
        if state.slots.count > state.current.count, let old = oldest(where: { state.current[$1.key] != $0 }) {
            return old
        }
        return state.slots.count > capacity ? oldest { _, _ in true } : nil
    }
}
