import FlotillaStorage

/// A value that a node keeps in a small file, and whether that file is up to date.
package struct SavedValue<Value> {
    package private(set) var value: Value
    private var isSaved = true
    private var isSaving = false

    package init(_ saved: Value) { value = saved }

    /// Whether the file has the current value.
    package var isDurable: Bool { isSaved && !isSaving }

    /// Changes the value. `change` returns whether it has changed anything, and so does this method.
    @discardableResult
    package mutating func update(_ change: (inout Value) -> Bool) -> Bool {
        guard change(&value) else { return false }
        isSaved = false
        return true
    }

    /// Returns the value to write, or `nil` if it is saved or a write is running.
    package mutating func beginSave() -> Value? {
        guard !isSaved, !isSaving else { return nil }
        (isSaved, isSaving) = (true, true)
        return value
    }

    /// Records the result of a write, and returns whether it has succeeded.
    ///
    /// - Throws: The write's error, unless the disk was full. The periodic checks then retry the write.
    package mutating func saveEnded(_ result: Result<StorageOutcome.Value, StorageError>) throws(StorageError) -> Bool {
        isSaving = false
        guard case .failure(let error) = result else { return true }
        isSaved = false
        guard error.cause?.isOutOfSpace == true else { throw error }
        return false
    }
}
