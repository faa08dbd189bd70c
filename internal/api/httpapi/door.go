package httpapi

import "github.com/holdfast-io/holdfast/internal/api/translate"

// Door processes the requests of a Handler.
type Door interface {
	translate.Door

	// Ready returns an error during recovery and after shutdown has begun.
	Ready() error
}
