// Package ordinary has the drill of an ordinary day: a shop is deployed again and again under steady traffic, as the
// guide says, and nothing crashes. The drill runs only with the flag -deployments:
//
//	go test -tags integration ./internal/testkit/crashtest/ordinary -v -timeout 1h -parallel 1 -deployments 20
//
// Its subtests are single, replicas and cluster, and the same with "-workers". To run them all at once on a small
// machine, use -parallel 6 -rate 0.05 -gap 1s. The machine must have time to spare, or replicas lose their leader,
// and short activities take longer than a stop waits. Package shop has the application and its traffic.
//
// Two more drills have the same subtests. With -upgrade, the day begins with the last release, upgrades, and deploys
// once more. With -soak, it lasts for a given time with a short retention, and package trend judges the use of
// memory, disk and goroutines. The commands are in docs/testing.md.
//
// With -scale, a cluster that is 2 ms from its database grows from two nodes to eight and shrinks again. Its subtests
// are tree, and mixed with nodes of the last release.
//
// Invariants:
//
//  1. The drill sees only what customers, a partner and an operator see: answers, calls, logs, exit codes,
//     metrics, and the sizes of files and tables.
//  2. Counts decide whether it passes. Times are only printed, and so are the counts of warnings, because a
//     process rightly warns while its peer restarts.
//  3. The seed chooses the time of each deployment, and whether workers or servers go first.
//  4. At the end of a test, none of its processes is left.
package ordinary
