// Package survey reads across the partitions of a deployment, for operators: lists, the
// overview, the tables of SQL queries, and actions on everything in a list.
//
// Invariants:
//
//  1. Everything goes through the Door as a request to one partition, so it works alike on a
//     node, a cluster and replicas, and shows only durable state.
//  2. An answer covers all partitions, or is an error. Only a Reader from Reader.Partial leaves out
//     log groups, and its answers name them. One from Reader.Prompt may count only a part, and says so.
//  3. The pages of a list have each row once, unless the row changes its place meanwhile.
//  4. An action selects all its targets before it changes the first one. A dry run sends only reads.
//  5. However many callers ask for the overview, it is counted during about a tenth of the time, and after actions.
//
// The partitions are read at different moments. Package scan does the work inside each of them;
// docs/adr/0035 has the reasons.
package survey
