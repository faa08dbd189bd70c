package s3

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/holdfast-io/holdfast/internal/base/spelling"
)

const (
	// anonymousVariable names the setting for unsigned requests.
	anonymousVariable = "HOLDFAST_S3_ANONYMOUS"

	// keyRequestMax limits a request for keys. Without valid ones, all requests to the bucket wait for it.
	keyRequestMax = 10 * time.Second
	// renewalPause is the time between two renewals of keys that are still valid.
	renewalPause = 10 * time.Second
	// keyLifeMin is the time that keys must have left, so that a request arrives before their end.
	keyLifeMin = 10 * time.Second
	// keyLifeDefault is the life of keys that name no end. Another program may replace them in their file.
	keyLifeDefault = time.Minute
)

// keysOf returns the keys for a store. The SDK of AWS only knows the environment of the process,
// so it is not asked if the caller's has keys.
func keysOf(getenv func(string) string) (*credentials.Credentials, error) {
	if text := getenv(anonymousVariable); text != "" {
		anonymous, err := spelling.Bool(text)
		if err != nil {
			return nil, fmt.Errorf("%s is %q: %w", anonymousVariable, text, err)
		}
		if anonymous {
			return credentials.NewStatic("", "", "", credentials.SignatureAnonymous), nil
		}
	}

	switch id, secret := getenv("AWS_ACCESS_KEY_ID"), getenv("AWS_SECRET_ACCESS_KEY"); {
	case id == "":
		return credentials.New(&renewer{client: awshttp.NewBuildableClient().WithTimeout(keyRequestMax)}), nil
	case secret == "": // minio-go would send unsigned requests
		return nil, errors.New("AWS_ACCESS_KEY_ID is set without AWS_SECRET_ACCESS_KEY: set both, or neither")
	default:
		return credentials.NewStaticV4(id, secret, getenv("AWS_SESSION_TOKEN")), nil
	}
}

// renewer provides the keys that the SDK finds, and renews them in the background. minio-go calls it under a lock.
type renewer struct {
	client  aws.HTTPClient
	last    aws.Credentials
	renewAt time.Time            // the next renewal is due
	renewal chan aws.Credentials // not nil: a goroutine will send the next keys, or none after a failure
}

var _ credentials.Provider = (*renewer)(nil)

// IsExpired implements credentials.Provider. The renewer decides at each request.
func (*renewer) IsExpired() bool { return true }

// Retrieve implements credentials.Provider.
func (r *renewer) Retrieve() (credentials.Value, error) { return r.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext implements credentials.Provider. It only waits if it has no valid keys.
func (r *renewer) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	if r.renewal != nil && (len(r.renewal) > 0 || !r.hasValidKeys()) {
		r.renewAt = time.Now().Add(renewalPause)
		if keys := <-r.renewal; keys.HasKeys() {
			r.use(keys)
		}
		r.renewal = nil
	}

	if !r.hasValidKeys() {
		keys, err := fetchKeys(r.client, r.last.Source)
		if err != nil {
			return credentials.Value{}, err
		}
		r.use(keys)
	} else if r.renewal == nil && time.Now().After(r.renewAt) {
		r.beginRenewal()
	}
	return credentials.Value{
		AccessKeyID: r.last.AccessKeyID, SecretAccessKey: r.last.SecretAccessKey, SessionToken: r.last.SessionToken,
		SignerType: credentials.SignatureV4,
	}, nil
}

func (r *renewer) hasValidKeys() bool { return time.Until(r.last.Expires) > keyLifeMin }

// use takes new keys, which are renewed after four fifths of their life.
func (r *renewer) use(keys aws.Credentials) {
	r.last = keys
	r.renewAt = time.Now().Add(max(time.Until(keys.Expires)/5*4, renewalPause))
}

// beginRenewal asks for the next keys. A later request takes the result.
func (r *renewer) beginRenewal() {
	r.renewal = make(chan aws.Credentials, 1)
	go func(result chan<- aws.Credentials, last aws.Credentials) {
		keys, err := fetchKeys(r.client, last.Source)
		if err != nil {
			slog.Warn("the keys for S3 were not renewed: the last ones are used until they expire", "expiry", last.Expires, "error", err)
		}
		result <- keys
	}(r.renewal, r.last)
}

// fetchKeys returns keys from the source of the last ones, or from any at first. It loads the configuration
// each time, because the SDK would keep keys until their end, and those of a file for ever.
func fetchKeys(client aws.HTTPClient, source string) (aws.Credentials, error) {
	ctx := context.Background() // the client limits each request, and the SDK a process
	loaded, err := config.LoadDefaultConfig(ctx,
		config.WithHTTPClient(client),
		config.WithEndpointCredentialOptions(func(o *endpointcreds.Options) { o.HTTPClient = client }),  // a container's role has its own
		config.WithDefaultRegion("aws-global"),                                                          // for STS
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = 0 }), // the renewer needs the true end
	)
	if err != nil {
		return aws.Credentials{}, fmt.Errorf("read the configuration of AWS: %w", err)
	}

	keys, err := loaded.Credentials.Retrieve(ctx)
	switch {
	case errors.As(err, new(*processcreds.ProviderError)) && !errors.As(err, new(*exec.ExitError)):
		// The SDK's error may quote the output, with its secret.
		return aws.Credentials{}, errors.New(`get keys for S3: credential_process needs a shell, and must print JSON with "Version": 1 and the keys within a minute`)
	case err != nil:
		return aws.Credentials{}, fmt.Errorf("get keys for S3: %w; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or %s=true if the server needs none", err, anonymousVariable)
	case source != "" && keys.Source != source: // a file that is being replaced must not lead to the role of the machine
		return aws.Credentials{}, fmt.Errorf("the keys for S3 came from %s, and would now come from %s: restart to change the identity", source, keys.Source)
	case !keys.CanExpire:
		keys.Expires = time.Now().Add(keyLifeDefault)
	}
	return keys, nil
}
