// Package webhook takes signed HTTP requests, and gives them to sources as records.
//
// Invariants:
//
//  1. A delivery is stored only if one of its hook's secrets has signed it, and its signed time, if it
//     has one, is within five minutes. Signatures are compared in constant time.
//  2. A delivery is accepted only after it is durable.
//  3. A caller without a signature gets one answer, for each name and each mistake.
//  4. No error or log line has a secret, or a text that may be one by mistake.
//
// The package remembers no ids: sources drop the repeats.
package webhook
