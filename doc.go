// Package holdfast is the SDK for services whose state survives crashes.
//
// This program serves durable counters:
//
//	package main
//
//	import (
//		"github.com/holdfast-io/holdfast"
//		"github.com/holdfast-io/holdfast/server"
//	)
//
//	var (
//		Counters = holdfast.NewEntity[int]("counter")
//		Add      = holdfast.NewUpdate[int, int](Counters, "add")
//	)
//
//	func add(ctx *holdfast.UpdateContext[int], n int) (int, error) {
//		ctx.State += n
//		return ctx.State, nil
//	}
//
//	func main() {
//		server.Main(holdfast.NewApp("tally", Add.Handle(add)))
//	}
//
// Start it with "go run .", and add 1 to the counter with the key "visits". The response
// is the new count, which is still there after you kill the server and start it again:
//
//	curl -X POST http://127.0.0.1:7070/v1/entities/counter/visits/add -d 1
//
// A program is written in three steps. Declare: a handle, such as [NewEntity] or
// [NewUpdate] returns, has a name and types, and is all that a caller needs. Implement:
// a handler is a plain function of a context and an input. Bind: the method Handle joins
// handle and function, and [NewApp] collects the bindings. Package server runs the app,
// and package holdfasttest tests it.
//
// Begin with an [Entity]: a durable object that runs one [Update] after another. Then
// use a [Read] to look at it, an [Event] to change several entities or none, a
// [Machine] where reactions depend on a state, and a [Workflow] for everything that has
// to wait; an [Activity] lets it do work outside. Handlers send messages with
// [Update.Send]. Programs outside use a [Client].
//
// Invariants:
//
//  1. Handles and contexts have types. An input of another type does not compile, nor
//     does an update that waits, or a read that sends.
//  2. A turn commits as a whole. If its handler returns an error that is not wrapped in
//     [Keep], or panics, neither its changes nor its messages remain.
//  3. A handler works on its own copy of the state. After it has returned, its context
//     and the maps and lists of its state panic.
//  4. There is no global table: an app serves the parts that it was given.
//  5. [App.Validate] reports all mistakes at once, each with its source line.
//  6. An error keeps its meaning on its way: a final one is not retried, and errors.Is finds
//     the declared errors in its tree; see [Error].
//  7. No time or duration wraps around: it saturates, or is refused.
//  8. An option has its effect wherever it compiles. Otherwise the request is refused, unless
//     ignoring the option does no harm.
package holdfast

// Users compile the generic code of this package again for each of their types. Generic methods therefore leave their
// work to functions without type parameters, and go:noinline keeps the compiler from copying those back, or from
// repeating a closure in each wrapper of a method. See docs/program-size.md.
