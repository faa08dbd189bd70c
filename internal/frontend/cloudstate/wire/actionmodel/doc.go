// Package actionmodel has the generated messages of the conformance kit for actions.
package actionmodel
