//go:build integration

package model

import "github.com/holdfast-io/holdfast/internal/testkit/model/script"

// openFaults is the only place that leaves anything out. The flag -with-open-faults ignores it.
var openFaults script.OpenFaults
