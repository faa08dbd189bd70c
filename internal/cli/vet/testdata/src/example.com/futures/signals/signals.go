// Package signals declares signals for another package.
package signals

import "github.com/holdfast-io/holdfast"

var Add, Remove holdfast.Signal[int]
