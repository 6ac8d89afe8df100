extension Array where Element: CustomStringConvertible {
    /// A description for a log message that lists the first seven elements and counts the remaining elements.
    package var abridged: String {
        prefix(7).map(\.description).joined(separator: ", ") + (count > 7 ? " and \(count - 7) more" : "")
    }
}
