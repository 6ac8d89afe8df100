import FlotillaMachines

/// The built-in state machine that holds a single number.
///
/// `FlotillaKit` exports the state machine under this name because swift-metrics also has a type named `Counter`.
public typealias CounterMachine = Counter
