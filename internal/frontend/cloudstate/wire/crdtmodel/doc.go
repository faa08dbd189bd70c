// Package crdtmodel has the generated messages of the conformance kit for CRDT entities.
package crdtmodel
