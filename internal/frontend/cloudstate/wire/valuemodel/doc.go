// Package valuemodel has the generated messages of the conformance kit for value entities.
package valuemodel
