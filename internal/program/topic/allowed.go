package topic

import "github.com/holdfast-io/holdfast/internal/program/post"

// Prefixes is post.Prefixes.
type Prefixes = post.Prefixes

// PrefixesHelp is post.PrefixesHelp.
const PrefixesHelp = post.PrefixesHelp

// IsLoopback is post.IsLoopback.
func IsLoopback(host string) bool { return post.IsLoopback(host) }
