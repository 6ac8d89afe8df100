import FlotillaWire

extension KeyTree {
    /// Returns one page of the pairs whose keys begin with `prefix` and sort after `after`, in key order.
    ///
    /// The page has at most `limit` pairs, or `Limits.listKeys` if `limit` is higher or not positive. Keys and values
    /// together have at most `Limits.listBytes` bytes, unless the first pair alone has more.
    ///
    /// - Returns: The pairs, and whether more matching pairs follow.
    func page(prefix: [UInt8], after: KeyValue.Key?, limit: Int) -> (pairs: [KeyPair], more: Bool) {
        let most = limit > 0 ? min(limit, Limits.listKeys) : Limits.listKeys
        var pairs: [KeyPair] = []
        var bytes = 0
        var more = false
        visit(from: max(KeyValue.Key(prefix), after ?? KeyValue.Key([]))) { pair in
            if let after, pair.key.equals(after.bytes) { return true }
            guard pair.key.hasPrefix(prefix) else { return false }
            guard pairs.isEmpty || pairs.count < most && bytes + pair.byteCount <= Limits.listBytes else {
                more = true
                return false
            }
            bytes += pair.byteCount
            pairs.append(pair)
            return true
        }
        return (pairs, more)
    }
}
