/// Decodes small files that people write, in whichever encoding their editor has saved them.
package enum SavedText {
    /// The text of a whole file.
    ///
    /// - Throws: if the file is not text, or its encoding can't be determined.
    package static func decode(_ bytes: [UInt8]) throws(FileFinding) -> String {
        var survey = FileSurvey()
        survey.scan(bytes)
        var decoder = TextDecoder(try survey.encoding())
        return String(decoding: try decoder.decode(bytes, isLast: true), as: UTF8.self)
    }
}
