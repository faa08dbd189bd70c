// Package check compares a program with stored data, for the command "workflow check". It reads the inventory of a
// host or of a running server, decodes each value with the program's types, and executes the journals of open runs,
// and of the ended runs of the last hour.
//
// Invariants:
//
//  1. A check changes no data, and runs no handler or activity.
//  2. A part of the data that cannot be checked is a finding. Only the warnings about queries may depend on a sample.
//  3. Its memory is bounded: one page of the inventory, the values in transit, the names of the chosen runs, and the first causes.
//
// The package parses no flags and opens no directory; package server does.
package check
