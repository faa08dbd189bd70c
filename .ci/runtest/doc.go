// Package runtest tests the script .ci/run and its table.
package runtest
