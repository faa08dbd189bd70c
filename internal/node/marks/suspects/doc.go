// Package suspects finds the input that ends its process.
//
// When a process crashes, every run in progress may have been the cause. Judge blames a run
// only if it was the only one; otherwise, all their inputs are suspects. In the next process,
// a Gate starts the suspects in small groups while all other runs wait. If the process
// crashes again, fewer suspects are in progress. docs/adr/0020 has the reasons and the
// measurements. In a cluster, a Ledger takes the marks to the next owner (docs/adr/0028).
//
// Invariants:
//
//  1. An input is blamed if it was the only suspect in progress when the process ended, or
//     if it was in progress at the end of CompanyMax processes in a row.
//  2. A gate is closed for at most 10 s at a time, and then open for at least as long.
//  3. Every submitted run starts once, unless it is withdrawn. An open gate delays a suspect for
//     at most 10 s, or for a minute while another suspect runs. Only Gate.Pause delays runs for longer.
//  4. The package has no clock, goroutine or lock.
//
// The package does not count the attempts of an input. The engine does, and gives up the
// input after the last attempt.
package suspects
