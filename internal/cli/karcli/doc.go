// Package karcli implements the command line of KAR, for "holdfast kar" and for a binary
// called kar: with KAR's flags, output and exit codes.
//
// Package flag parses the flags, which begin with one or two dashes. Flags for Kafka and
// Redis have no effect; one line of output names them. Unlike KAR's, the commands invoke and
// rest exit with code 1 after an error.
package karcli
