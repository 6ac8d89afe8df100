extension Array where Element: CustomStringConvertible {
    /// The first few elements and the number of the others, for a line in the log.
    package var abridged: String {
        prefix(7).map(\.description).joined(separator: ", ") + (count > 7 ? " and \(count - 7) more" : "")
    }
}
