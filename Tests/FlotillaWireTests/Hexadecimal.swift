/// Parses pairs of hexadecimal digits into bytes, ignoring whitespace. Returns `nil` for any other text.
func bytes(inHexadecimal text: some StringProtocol) -> [UInt8]? {
    let digits = String(text.filter { !$0.isWhitespace })
    var bytes: [UInt8] = []
    var rest = digits[...]
    while !rest.isEmpty {
        guard let byte = UInt8(rest.prefix(2), radix: 16), rest.count >= 2 else { return nil }
        bytes.append(byte)
        rest = rest.dropFirst(2)
    }
    return bytes
}
