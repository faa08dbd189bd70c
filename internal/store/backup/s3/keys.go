package s3

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// keyRequestMax limits a request for keys, during which all requests to the bucket wait.
const keyRequestMax = 10 * time.Second

// keyChain provides the keys of the credentials file, or else those of a role. Without any, requests are unsigned, which
// some servers accept. The library calls it under a lock.
type keyChain struct {
	file       keyFile
	role       *credentials.IAM // nil: the environment forbids the metadata service
	roleSource string           // for errors
	current    interface{ IsExpired() bool }
	failure    atomic.Pointer[error] // why requests are unsigned
}

var _ credentials.Provider = (*keyChain)(nil)

// newKeyChain selects the source of a role in the order in which the library does.
func newKeyChain(getenv func(string) string, transport http.RoundTripper) *keyChain {
	// The role has a client of its own, because the rules for a bucket's responses do not hold for these services.
	role := &credentials.IAM{Client: &http.Client{Transport: transport, Timeout: keyRequestMax}}
	role.EKSIdentity.TokenFile = getenv("AWS_WEB_IDENTITY_TOKEN_FILE")
	role.Container.CredentialsRelativeURI = getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")
	role.Container.CredentialsFullURI = getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
	c := &keyChain{role: role}
	c.file.path = cmp.Or(getenv("AWS_SHARED_CREDENTIALS_FILE"), defaultKeyFile())
	switch {
	case role.EKSIdentity.TokenFile != "":
		c.roleSource = "STS, for the token in AWS_WEB_IDENTITY_TOKEN_FILE"
		role.Endpoint = getenv("AWS_ENDPOINT_URL_STS")
	case role.Container.CredentialsRelativeURI != "" || role.Container.CredentialsFullURI != "":
		c.roleSource = "the container's credentials endpoint"
	case strings.EqualFold(getenv("AWS_EC2_METADATA_DISABLED"), "true"):
		c.role = nil
	default:
		role.Endpoint = strings.TrimRight(getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), "/")
		c.roleSource = "the EC2 metadata service at " + cmp.Or(role.Endpoint, credentials.DefaultIAMRoleEndpoint)
	}
	return c
}

func defaultKeyFile() string {
	home, err := os.UserHomeDir()
	if err != nil {
		return os.DevNull
	}
	return filepath.Join(home, ".aws", "credentials")
}

// Retrieve implements credentials.Provider.
func (c *keyChain) Retrieve() (credentials.Value, error) { return c.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext implements credentials.Provider. Once there have been keys, a failure to renew them is an
// error, so that the request is retried and not sent unsigned.
func (c *keyChain) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	keys, err := c.fetch()
	switch {
	case err == nil:
		c.failure.Store(nil)
		return keys, nil
	case c.current != nil:
		return credentials.Value{}, err
	}
	c.failure.Store(&err)
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}

func (c *keyChain) fetch() (credentials.Value, error) {
	if keys, err := c.file.retrieve(); err == nil && keys.AccessKeyID != "" {
		c.current = &c.file
		return keys, nil
	}
	if c.role == nil {
		return credentials.Value{}, errors.New("found no keys in AWS_ACCESS_KEY_ID or the credentials file, and AWS_EC2_METADATA_DISABLED is set")
	}
	keys, err := c.role.Retrieve()
	if err == nil && keys.AccessKeyID == "" {
		err = errors.New("the response has none")
	}
	if err != nil {
		return credentials.Value{}, fmt.Errorf("get keys from %s: %w", c.roleSource, err)
	}
	c.current = c.role
	return keys, nil
}

// IsExpired implements credentials.Provider.
func (c *keyChain) IsExpired() bool { return c.current == nil || c.current.IsExpired() }

// explain adds to the error of a refused request that it was unsigned, and why.
func (c *keyChain) explain(refusal error) error {
	if failure := c.failure.Load(); failure != nil {
		return fmt.Errorf("%w (the request was unsigned: %w)", refusal, *failure)
	}
	return refusal
}
