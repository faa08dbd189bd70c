// Package examples has the crash tests of the applications in the directories below it. They share a
// package because each program with a server takes seconds to link. An example in package main
// cannot be imported, and has its crash test beside it.
package examples
