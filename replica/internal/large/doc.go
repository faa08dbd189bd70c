// Package large has a test that runs each component which sends its whole state on live nodes, with
// a state above the real limit of a message.
package large
