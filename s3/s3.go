// Package s3 lets a cluster keep its files in a bucket of S3, or of a compatible server. It contains a client, which is
// large, so a program opts in:
//
//	server.Main(app, s3.Files())
//
// Invariants:
//
//  1. Endpoint, region and keys come from the environment, or keys from where the SDK of AWS finds them. None comes from the address.
//  2. Only objects directly below the prefix of the address are read, written or deleted.
//
// The package creates no bucket. The guide is docs/guide/how-to/bucket.md.
package s3

import (
	"os"

	"github.com/holdfast-io/holdfast/host"
	driver "github.com/holdfast-io/holdfast/internal/store/backup/s3"
	"github.com/holdfast-io/holdfast/server"
)

// Files returns the option that lets a server use --files s3://BUCKET/PREFIX. Pass it to server.Main, or call it with
// the Config for server.New.
func Files() server.Option {
	return func(c *server.Config) {
		c.Files.Open = func(address string) (host.Bucket, error) { return driver.OpenBucket(address, os.Getenv) }
	}
}
