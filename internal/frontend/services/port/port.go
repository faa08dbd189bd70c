// Package port serves the clients of services, and the paths that administer them.
//
// Invariants:
//
//  1. One parser decides about the right that a request needs and about its target.
//  2. An id is in an answer of success only when its run exists, except for a lookup.
package port

import (
	"context"
	"io"
	"net/http"
	"time"

	"github.com/holdfast-io/holdfast/internal/api/access"
	"github.com/holdfast-io/holdfast/internal/frontend/services/registry"
	"github.com/holdfast-io/holdfast/internal/msg"
	"github.com/holdfast-io/holdfast/internal/program/service/invoke"
)

// Config configures both sets of paths. The server has applied the defaults.
type Config struct {
	Door         invoke.Door
	Ready        func() error
	Registry     *registry.Follower
	Send         func(ctx context.Context, d *registry.Deployment, path string, h http.Header, body io.Reader) (*http.Response, error)
	Kinds        []msg.Kind // no service may have one of their names
	Retention    time.Duration
	BodyBytesMax int
}

// Clients returns the clients' port, for a guard.
func Clients(c Config) access.Port { panic("unbuilt") }

// Admin returns the paths of the main port, for a guard.
func Admin(c Config) access.Port { panic("unbuilt") }

// IsAdmin reports whether Admin serves a path.
func IsAdmin(path string) bool { panic("unbuilt") }
