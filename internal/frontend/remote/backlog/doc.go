// Package backlog passes stored work to an application no faster than it works it off, and keeps the wait behind other
// work from counting against a command (docs/design/sidecar.md#a-backlog-waits-in-the-sidecar).
//
// Invariants:
//
//  1. A Window admits commands in order. An application that neither replies nor answers a question gets no more of them.
//  2. Commands that wait inside an application which answers questions hold no other command back.
//  3. A Clock charges a command only for its share of the time since the last reply to an earlier command.
//  4. Each command without a reply expires.
//  5. Commands get more places until they delay the answers as much as all other work does.
//
// The package knows no protocol. KAR's sidecar and the proxy for Cloudstate supply the question.
package backlog
