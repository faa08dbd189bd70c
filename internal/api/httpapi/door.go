package httpapi

import "github.com/holdfast-io/holdfast/internal/node/ingress"

// Door processes the requests of a Handler.
type Door interface {
	ingress.Door

	// Ready returns an error during recovery and after shutdown has begun.
	Ready() error
}
