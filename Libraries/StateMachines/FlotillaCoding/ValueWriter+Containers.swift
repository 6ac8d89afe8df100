/// Tracks which encoded bytes belong to which container.
extension ValueWriter {
    /// Sets the kind of the container at index `place`. The container may already have that kind, because a class can
    /// share a container with its superclass. A conflicting kind or excessive nesting sets `failure`.
    func begin(_ kind: OpenContainer.Kind, at place: Int, depth: Int) {
        if depth >= Self.depthMax { failure = Self.tooDeep }
        if containers[place].kind == .nothing {
            containers[place].kind = kind
        } else if containers[place].kind != kind {
            failure = "writes two values in the place of one"
        }
    }

    /// Makes the container at index `place` a list, which is sorted later if the encoded type is an unordered
    /// collection.
    func beginList(at place: Int, depth: Int) {
        let kind = (containers[place].type as? any Unordered.Type)?.kindOfList ?? .list
        begin(kind, at: place, depth: depth)
    }

    /// Adds a nested container as the next element of the container at index `outer`.
    ///
    /// - Parameter start: The offset of the field's encoded name, or `bytes.count` for a list element.
    /// - Returns: The index of the nested container in `containers`.
    func makePlace(from start: Int, in outer: Int) -> Int {
        let inner = containers.count
        let position = containers[outer].kind == .map ? start : containers[outer].count
        containers.append(OpenContainer(type: Void.self, at: OpenContainer.Slot(outer: outer, position: position)))
        add(Element(start: start, end: bytes.count, inner: inner), to: outer)
        return inner
    }

    /// Returns the index of the nested container of the given kind in the field `name` of the map at index `outer`. Adds
    /// the container unless an earlier call has done so, as when a class and its superclass share the container.
    @inline(__always)
    func place(of kind: OpenContainer.Kind, named name: String, in outer: Int) -> Int {
        // An enum's map has one nested container, and needs no table.
        containers[outer].count == 0
            ? makePlace(from: append(name: name), in: outer) : laterPlace(of: kind, named: name, in: outer)
    }

    private func laterPlace(of kind: OpenContainer.Kind, named name: String, in outer: Int) -> Int {
        if containers[outer].nestedPlaces == OpenContainer.none {
            let first = elements[containers[outer].first]
            containers[outer].nestedPlaces = nestedPlaces.count
            nestedPlaces.append([String(decoding: self.name(at: first.start), as: UTF8.self): first.inner])
        }
        let table = containers[outer].nestedPlaces
        if let known = nestedPlaces[table][name], known != OpenContainer.none, containers[known].kind == kind {
            return known
        }
        let place = makePlace(from: append(name: name), in: outer)
        nestedPlaces[table][name] = place
        return place
    }

    /// Adds the bytes appended since offset `start` to the container at index `place`, as one field or list value.
    func close(from start: Int, in place: Int) {
        let last = containers[place].last
        if last != OpenContainer.none, joins(last, start, in: containers[place]) {
            elements[last].end = bytes.count
            containers[place].count += 1
        } else {
            add(Element(start: start, end: bytes.count), to: place)
        }
    }

    /// Records the bytes appended since offset `start` as the single value of the container at index `place`.
    func closeValue(from start: Int, in place: Int) {
        if containers[place].kind != .nothing { failure = "writes two values in the place of one" }
        containers[place].kind = .value
        add(Element(start: start, end: bytes.count), to: place)
    }

    /// Returns whether the value at offset `start` can be merged into the container's last element, `last`. Their bytes
    /// must be adjacent, and sorting must never separate them. Sorting keeps together the values of an ordered list,
    /// and a dictionary key and its value.
    private func joins(_ last: Int, _ start: Int, in container: OpenContainer) -> Bool {
        guard elements[last].end == start, elements[last].inner == OpenContainer.none, !elements[last].isRaw else {
            return false
        }
        return container.kind == .list || (container.kind == .pairs && container.count % 2 == 1)
    }

    /// Appends raw bytes to the list at index `place`. The list is written as a CBOR byte string if it contains only
    /// raw bytes, and otherwise each byte is written as an integer.
    func append(raw data: some Sequence<UInt8>, to place: Int) {
        let start = bytes.count
        bytes.append(sequence: data)
        let isOfBytes = containers[place].count == 0 || containers[place].isOfBytes
        add(Element(start: start, end: bytes.count, isRaw: true), to: place)
        containers[place].count += bytes.count - start - 1
        containers[place].isOfBytes = isOfBytes
    }

    private func add(_ element: Element, to place: Int) {
        let last = containers[place].last
        if last == OpenContainer.none {
            containers[place].first = elements.count
        } else {
            elements[last].next = elements.count
        }
        containers[place].last = elements.count
        containers[place].count += 1
        containers[place].isOfBytes = false
        elements.append(element)
    }
}
