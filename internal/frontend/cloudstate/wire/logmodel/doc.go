// Package logmodel has the generated messages of the conformance kit for event logs.
package logmodel
