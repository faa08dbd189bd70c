// Package legacywire has the generated messages for CRDT entities of the legacy dialect.
package legacywire
