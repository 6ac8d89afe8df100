/// Detects text that a spreadsheet would read as a number, a date or a Boolean, and then save in another form.
extension [UInt8] {
    /// The maximum number of digits that a spreadsheet displays in a cell, and therefore preserves when saving.
    private static let shownDigits = 10

    /// Whether the bytes are a number that a spreadsheet saves unchanged in every locale. Only integers qualify,
    /// because a locale with a decimal comma reads 1.5 as the first of May.
    var isPlainNumber: Bool {
        let digits = dropFirst(first == UInt8(ascii: "-") ? 1 : 0)
        guard let leading = digits.first, count <= Self.shownDigits, digits.allSatisfy(\.isDigit) else { return false }
        return leading != UInt8(ascii: "0") || count == 1
    }

    /// The index of the byte to escape so that a spreadsheet treats the cell as text. The value is `nil` if the
    /// spreadsheet would save the cell unchanged, or if the first byte is escaped anyway because it would start a
    /// formula.
    var convertedPosition: Int? {
        guard let first, count <= 40, !"+-=@".utf8.contains(first), !isPlainNumber else { return nil }
        let text = String(decoding: self, as: UTF8.self).lowercased()
        if Self.truthValues.contains(text) { return 0 }
        guard let digit = firstIndex(where: \.isDigit), text.utf8.count(where: { $0 == UInt8(ascii: ".") }) < 3 else {
            return nil
        }
        let words = text.split { !$0.isLetter }
        let isConverted =
            text.allSatisfy { $0.isLetter || $0.isNumber || " .,:/-+%()$€£¥'".contains($0) }
            && words.allSatisfy { Self.numberWords.contains(String($0)) || Self.months.contains($0.prefix(3)) }
        return isConverted ? digit : nil
    }

    /// The letter sequences that can appear in numbers and times, such as the exponent `e` and `pm`.
    private static let numberWords: Set<String> = ["e", "t", "z", "a", "p", "am", "pm"]
    /// The first three letters of the month names in English, German, French, Spanish, Italian, Portuguese and Dutch.
    private static let months: Set<Substring> = [
        "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
        "mär", "mrz", "mai", "okt", "dez", "fév", "avr", "jui", "aoû", "déc", "ene", "abr", "ago", "dic", "gen", "mag",
        "giu", "lug", "set", "ott", "fev", "out", "maa", "mrt", "mei",
    ]
    /// The words for true and false in English, German, French, Spanish, Italian, Portuguese and Dutch.
    private static let truthValues: Set<String> = [
        "true", "false", "wahr", "falsch", "vrai", "faux", "verdadero", "falso", "vero", "verdadeiro", "waar", "onwaar",
    ]
}

extension UInt8 {
    var isDigit: Bool { (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(self) }
}
