// Package nats is the driver of package broker for NATS JetStream. A stream is a topic with one partition,
// whose offsets are the sequences of its messages.
//
// Invariants, beside those of package broker:
//
//  1. A connection is never repaired, and has one user at a time. A loss is an error of that user, so no
//     message is sent or received again without the caller's position.
//  2. A reader passes a gap only if the stream, asked after the gap has arrived, begins before it. The server
//     skips purged and expired messages in silence. A stream that replaces messages may begin behind the gap, unless it
//     is empty or near a limit. So may one that is using schedules.
//  3. A writer sends a record only after the earlier ones with its key are acknowledged.
//  4. The stream stores a message of a fenced writer only directly behind the last one of its subject that the writer knows.
//  5. A reader follows a stream with another time of creation only if that has the last message that was read.
//  6. A schedule is no record. The message that the server makes from it is one.
package nats
