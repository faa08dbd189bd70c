// Package sourcedmodel has the generated messages of the conformance kit for event-sourced entities.
package sourcedmodel
