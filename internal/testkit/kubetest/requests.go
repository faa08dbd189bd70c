package kubetest

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/holdfast-io/holdfast/internal/testkit/livetest"
)

// Error is a refusal by the API server.
type Error struct {
	Code    int // of HTTP
	Message string
}

// Error returns the code and the API server's message.
func (e *Error) Error() string { return fmt.Sprintf("%d: %s", e.Code, e.Message) }

// IsNotFound reports whether the API server has answered 404.
func IsNotFound(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Code == http.StatusNotFound
}

// Do sends a request, and returns the body of the answer. A refusal is an *Error. Do also works in a cleanup.
func (c *Cluster) Do(method, path, contentType, body string) ([]byte, error) {
	request, err := http.NewRequestWithContext(context.Background(), method, c.URL+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+c.Token)
	request.Header.Set("Content-Type", cmp.Or(contentType, "application/json"))
	response, err := c.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode >= http.StatusMultipleChoices {
		refusal := &Error{response.StatusCode, string(answer)}
		_ = json.Unmarshal(answer, refusal) // not every refusal is JSON
		err = fmt.Errorf("%s %s: %w", method, path, refusal)
	}
	return answer, err
}

// Get decodes the JSON at a path into value, unless that is nil.
func (c *Cluster) Get(path string, value any) error {
	answer, err := c.Do(http.MethodGet, path, "", "")
	if err != nil || value == nil {
		return err
	}
	return json.Unmarshal(answer, value)
}

// Delete deletes the object at a path. The objects that it owns follow later.
func (c *Cluster) Delete(path string) error {
	_, err := c.Do(http.MethodDelete, path, "", "")
	return err
}

// Documents returns each document of a text in YAML as JSON. It leaves out empty ones.
func Documents(manifest string) ([]json.RawMessage, error) {
	var documents []json.RawMessage
	for decoder := yaml.NewDecoder(strings.NewReader(manifest)); ; {
		var document map[string]any
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return documents, nil
		} else if err != nil {
			return nil, err
		}
		if document != nil {
			encoded, err := json.Marshal(document)
			if err != nil {
				return nil, err
			}
			documents = append(documents, encoded)
		}
	}
}

// Apply creates or changes each object of a manifest, as kubectl apply --server-side --force-conflicts does.
// The namespace defaults to "default". Apply stops at the first refusal, also of an unknown field. After a
// CustomResourceDefinition, it waits until the kind is served.
func (c *Cluster) Apply(manifest string) error {
	documents, err := Documents(manifest)
	for _, document := range documents {
		if err := c.apply(document); err != nil {
			return err
		}
	}
	return err
}

func (c *Cluster) apply(document json.RawMessage) error {
	var object struct {
		APIVersion, Kind string
		Metadata         struct{ Name, Namespace string }
	}
	if err := json.Unmarshal(document, &object); err != nil {
		return err
	}
	path, err := c.collection(object.APIVersion, object.Kind, cmp.Or(object.Metadata.Namespace, "default"))
	if err != nil {
		return err
	}
	answer, err := c.Do(http.MethodPatch, path+"/"+object.Metadata.Name+"?fieldManager=kubetest&force=true&fieldValidation=Strict",
		"application/apply-patch+yaml", string(document))
	if err != nil || object.Kind != "CustomResourceDefinition" {
		return err
	}
	return c.awaitKind(answer)
}

func (c *Cluster) awaitKind(definition []byte) error {
	var d struct {
		Spec struct {
			Group    string
			Names    struct{ Kind string }
			Versions []struct{ Name string }
		}
	}
	err := json.Unmarshal(definition, &d)
	if err == nil {
		livetest.Wait(func() bool {
			time.Sleep(20 * time.Millisecond)
			_, err = c.collection(d.Spec.Group+"/"+d.Spec.Versions[0].Name, d.Spec.Names.Kind, "default")
			return err == nil
		})
	}
	return err
}

// collection returns the path of the objects of a kind.
func (c *Cluster) collection(apiVersion, kind, namespace string) (string, error) {
	path := "/apis/" + apiVersion
	if apiVersion == "v1" {
		path = "/api/v1"
	}
	var served struct {
		Resources []struct {
			Name, Kind string
			Namespaced bool
		}
	}
	if err := c.Get(path, &served); err != nil {
		return "", err
	}
	for _, resource := range served.Resources {
		if resource.Kind == kind && !strings.Contains(resource.Name, "/") {
			if resource.Namespaced {
				path += "/namespaces/" + namespace
			}
			return path + "/" + resource.Name, nil
		}
	}
	return "", fmt.Errorf("%s has no kind %q", apiVersion, kind)
}

// TokenFile returns a file with a new token of a service account, which must exist. Call it from the
// goroutine of the test that called Start, or of a subtest that is not parallel.
func (c *Cluster) TokenFile(namespace, serviceAccount string) string {
	c.t.Helper()
	answer, err := c.Do(http.MethodPost, "/api/v1/namespaces/"+namespace+"/serviceaccounts/"+serviceAccount+"/token", "", `{"spec":{}}`)
	c.must(err)
	var request struct{ Status struct{ Token string } }
	c.must(json.Unmarshal(answer, &request))
	return c.write("token-"+rand.Text(), request.Status.Token)
}
