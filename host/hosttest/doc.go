// Package hosttest tests that a host keeps the contract of package host.
//
//	func TestConformance(t *testing.T) { hosttest.Run(t, harness) }
//
// A host with a disk runs on a simulated one, which the suite can interrupt at every
// operation. For a host without a disk, the suite skips the cases that need one.
//
// Invariants that the suite checks:
//
//  1. After any failure, the log has all frames that Append has acknowledged, in order.
//  2. A frame whose Append was interrupted is in the log whole or not at all.
//  3. A frame that was read after opening can be read after any later failure.
//  4. A damaged byte is reported or harmless; it never changes a frame or slice. There is
//     one exception: damage to the last frame, if it is not sealed, may look like a torn
//     write, and the frame is lost.
//  5. The checkpoints of one Publish become current together or not at all.
//  6. If the host has Files: the current manifest is a published one, and its files are whole.
//
// The package does not measure speed. It does not test what only one host does, such as
// its files and error texts; the tests of that host do.
package hosttest
