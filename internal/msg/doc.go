// Package msg defines the nouns of Holdfast, and their encoding in the log.
//
// msg.go is the dictionary of the system: requests, messages, commands, records, effects
// and replies. encode.go and decode.go encode the stored nouns with the helpers of wire.go
// and decoder.go, which package engine uses for its checkpoints, too. The schema is in
// proto/holdfast/log/v1/record.proto. marks.go has the facts that the system attaches to a
// message, and marks_codec.go their bytes. error.go has the codes of errors, operation.go the
// properties of operations, schedule.go the times of reminders, and check.go the rules for
// keys and names.
//
// Invariants:
//
//  1. Decoding an encoded noun returns an equal noun, and equal nouns have equal bytes.
//     Nil and empty lists are equal.
//  2. Fields with numbers below 1,000 are critical: a reader that does not know one
//     returns an error. The same is true for unknown kinds of messages and changes, and
//     for unknown statuses. Readers skip unknown fields from 1,000 on.
//  3. Decoded nouns share no memory with their bytes. They need memory in proportion to
//     the bytes, regardless of the lengths that the bytes contain.
//  4. The package reads no clock, uses no random numbers, starts no goroutines and does no
//     I/O.
//  5. No Time wraps around: [TimeOf] and [Time.Add] saturate. Other packages add a
//     duration to a Time only with Time.Add.
//
// The package does not apply records; package engine does.
package msg
