// Package exact is an exact model of entities, machines, reminders and events: plain maps, a list of
// pending inputs, and a clock. A failed turn discards a copy, a restart only passes time, and a
// deployment migrates all data at once. [Judge] searches the orders that the guide allows for one that
// explains everything that the clients and handlers of a real server have seen.
//
// A case has the entity kinds box and tag, and the machine bot. A target is written as box/a.
//
//	Options     ttl, initial, affinity (of box and tag), strict (tag), oncreate (box),
//	            far (tag and bot are in a second application)
//	Machine     state, with the reactions to m0 to m2, and the statements of its entry and exit
//	Requests    call, submit, raise, announce (Event.Submit), read, peek, inspect, exists, reminders, list, delete
//	Operations  sleep, restart, crash, trip (a crash in the nth next turn), hold (a lock), redeliver
//	Overload    rush (a crowd calls other keys of box); a call may have a deadline, leave after some time,
//	            or be sent again with its idempotency key once it has succeeded
//	deploy      root and move change the migration, layout the Go type; lazy uses MigrateEntry;
//	            deaf loses the On of tag; rename renames a field without a migration;
//	            ttl adds or changes IdleTTL
//	Data        add, put, remove, clear, fill, reset, swap, look, append, truncate
//	Effects     send, announce (Event.Send), remind, forget, tail, delete, next (Message.Raise)
//	Ends        goto, push, pop, halt, fail, keep, panic; with odd only if the number is odd
//
// The body of a request or message has the statements of its handler.
//
// Invariants:
//
//  1. The package imports nothing of Holdfast, and follows the guide, not the server.
//  2. All promises about order are in the function precedes.
//  3. A step never changes a world: it returns another one.
package exact
