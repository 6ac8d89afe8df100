extension ApplyMark {
    /// The name of the file in the data directory that stores the `ApplyMark`.
    package static let fileName = "apply.mark"

    /// Opens the `ApplyMark` of a data directory. The directory must stay locked until the returned file is closed.
    ///
    /// - Returns: the mark, its file, and a corruption report if the file's contents were invalid. In that case the
    ///   mark starts empty, and no member's data is lost.
    /// - Throws: `StorageError` with `version` if a newer release wrote the file, and with `fileSystem` if the file
    ///   can't be opened or read.
    package static func open(
        in directory: String
    ) throws(StorageError) -> (mark: ApplyMark, file: ApplyMarkFile, corruption: Corruption?) {
        let path = "\(directory)/\(fileName)"
        let page = ApplyMarkPage()
        let file: ApplyMarkFile
        do { file = try ApplyMarkFile(path, page: page) } catch { throw StorageError(error) }
        do { return (try ApplyMark(page), file, nil) } catch {
            guard error.code == .corrupt else {
                file.close()
                throw StorageError(error.code, "\(path): \(error.message)")
            }
        }
        page.clear()
        let corruption = Corruption(file: path, offset: 0, length: UInt64(ApplyMarkPage.byteCount), kind: .fileHeader)
        return (try ApplyMark(page), file, corruption)
    }
}
