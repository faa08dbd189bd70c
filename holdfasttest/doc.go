// Package holdfasttest tests programs that use package holdfast.
//
// [Turn], [Read], [Take], [React] and [Enter] run one handler as a plain function: they
// take a state and an input, and return its output, error, new state and messages. They
// need no server and no declarations.
//
// [Run] simulates an app with its server, disk and clients, and injects faults. Each
// world depends only on a seed, so that a failure can be repeated. [Histories] runs
// recorded workflows again with the code of the app. See docs/guide/how-to/testing.md.
//
// [Once] runs a unit test in one world without faults, and replays each of its runs.
//
// Invariants:
//
//  1. A turn uses the code that a server uses: it encodes outputs and states, undoes
//     the turn after an error, returns a panic as an error, and panics if the context is
//     used later. The handler gets copies of its input and state, decoded from JSON. A value
//     that needs a codec of its own is passed as it is.
//  2. Errors and volatile fields are not encoded, so that errors.Is finds the error that
//     the handler returned.
//  3. A simulation runs the code that a server runs, and depends only on its seed, as far
//     as the program does.
//  4. The replay of Once has no effect on its world.
//
// Turn and Read do not validate an app, run no interceptors, and deliver no messages;
// Run does all of that.
package holdfasttest
