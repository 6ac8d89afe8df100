/// Decodes small, hand-edited text files in whichever encoding the editor saved them.
package enum SavedText {
    /// Detects the encoding of a whole file, and returns the file's text.
    ///
    /// - Throws: `FileFinding` if the file is not text, or its encoding cannot be determined.
    package static func decode(_ bytes: [UInt8]) throws(FileFinding) -> String {
        var survey = FileSurvey()
        survey.scan(bytes)
        var decoder = TextDecoder(try survey.encoding())
        return String(decoding: try decoder.decode(bytes, isLast: true), as: UTF8.self)
    }
}
