/// Lends a closure of the caller to code that runs the closure in a child task.
///
/// Work under a lock needs its own task, so that the work can be cancelled without cancelling the caller. Only the closure
/// runs on the caller's actor. `body` does not, so a busy actor delays neither renewals nor cancellation.
///
/// A public function that takes such a closure marks it `@_inheritActorContext(always)`. Otherwise Swift 6.3 runs a
/// closure with a capture list outside the caller's actor (swiftlang/swift#87097). The compiler warns that the attribute
/// does not apply to this kind of parameter, but honours it.
///
/// - Parameter body: Must not call the closure concurrently, and must wait for each call to finish.
func lending<Input: Sendable, Output: Sendable>(
    _ closure: nonisolated(nonsending) (Input) async throws -> Output, on actor: isolated (any Actor)?,
    to body: @Sendable (@escaping @Sendable (Input) async throws -> Output) async throws -> Output
) async throws -> Output {
    // Swift 6.2 crashes if `withoutActuallyEscaping` receives a `nonisolated(nonsending)` closure, so this function
    // takes the actor as a parameter.
    func call(_ input: Input, on _: isolated (any Actor)?) async throws -> Output { try await closure(input) }
    return try await lending(escaping: call, on: actor, to: body)
}

/// Implements `lending(_:on:to:)`, in which a debug build with Swift 6.2 cannot pass the local function to
/// `withoutActuallyEscaping`.
private func lending<Input: Sendable, Output: Sendable>(
    escaping closure: (Input, isolated (any Actor)?) async throws -> Output, on actor: isolated (any Actor)?,
    to body: @Sendable (@escaping @Sendable (Input) async throws -> Output) async throws -> Output
) async throws -> Output {
    try await withoutActuallyEscaping(closure) { closure in
        let lent = CallerClosure(closure)
        // Release the closure explicitly. A finished child task can retain its captures briefly, and
        // `withoutActuallyEscaping` would report that as an escape.
        defer { lent.release() }
        return try await body { [target = actor] input in try await lent.call(with: input, on: target) }
    }
}

/// Holds the closure that `lending` passes to a child task.
///
/// `@unchecked Sendable` is safe because the caller is suspended while its closure is lent, calls never overlap, and
/// each call runs on the caller's actor.
private final class CallerClosure<Input: Sendable, Output: Sendable>: @unchecked Sendable {
    typealias Closure = (Input, isolated (any Actor)?) async throws -> Output

    private var closure: Closure?

    init(_ closure: @escaping Closure) { self.closure = closure }

    func call(with input: Input, on actor: isolated (any Actor)?) async throws -> Output {
        guard let closure else { preconditionFailure("a closure was called after its caller had resumed") }
        // Check for cancellation again, because the lock or lease may have been lost while this task was waiting for
        // the actor.
        try Task.checkCancellation()
        return try await closure(input, actor)
    }

    func release() { closure = nil }
}
