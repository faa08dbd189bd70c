package bucket

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/holdfast-io/holdfast/internal/base/launcher"
	"github.com/holdfast-io/holdfast/internal/base/ports"
)

// ErrMissing reports that SeaweedFS is not installed.
var ErrMissing = errors.New("SeaweedFS is missing: install it, and add the directory of weed to PATH")

const (
	bucketName = "holdfast"
	region     = "us-east-1"

	// startTimeout bounds the wait for a server, which takes 16 s on an idle machine.
	startTimeout = 2 * time.Minute
)

// Server is an S3 server with one bucket.
type Server struct {
	dir       string
	keys      keys
	endpoint  string // host and port of S3
	ports     []ports.Port
	sockets   []string // SeaweedFS creates them in /tmp, and ignores TMPDIR
	process   *launcher.Process
	transport *http.Transport
}

// Start starts a server in a new directory, and returns when its bucket accepts objects. A start is slow,
// so tests should share a server, each with a prefix and a proxy of its own.
func Start(ctx context.Context) (*Server, error) {
	program, err := exec.LookPath("weed")
	if err != nil {
		return nil, ErrMissing
	}
	s := &Server{
		keys:      keys{id: rand.Text(), secret: rand.Text()},
		transport: &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 256, IdleConnTimeout: time.Minute},
	}
	if s.dir, err = os.MkdirTemp("", "holdfast-bucket-"); err != nil {
		return nil, err
	}
	if err = s.launch(program); err == nil {
		err = s.waitReady(ctx)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start SeaweedFS: %w", err), s.Close())
	}
	return s, nil
}

func (s *Server) launch(program string) error {
	command := []string{
		program, "-logtostderr", "server", "-dir=" + s.dir, "-ip=127.0.0.1", "-ip.bind=127.0.0.1",
		"-master.peers=none", "-master.telemetry=false", "-master.volumeSizeLimitMB=64",
		"-volume.max=1024", "-volume.minFreeSpace=64MiB",
		"-s3", "-s3.iam=false", "-s3.port.iceberg=0",
	}
	for _, part := range []string{"master", "volume", "filer", "s3"} {
		web, err := s.reserve(part)
		if err != nil {
			return err
		}
		grpc, err := s.reserve(part + "-grpc")
		if err != nil {
			return err
		}
		command = append(command, fmt.Sprintf("-%s.port=%d", part, web.Number()), fmt.Sprintf("-%s.port.grpc=%d", part, grpc.Number()))
		s.endpoint = web.Address() // S3 is the last part
	}
	log, err := os.Create(s.logName())
	if err != nil {
		return err
	}
	defer log.Close()
	s.process, err = launcher.Start(launcher.Config{Command: command, Stdout: log, Stderr: log, OwnGroup: true, Environment: []string{
		"AWS_ACCESS_KEY_ID=" + s.keys.id, "AWS_SECRET_ACCESS_KEY=" + s.keys.secret,
		"HOME=" + s.dir, "TMPDIR=" + s.dir, // the user's configuration does not apply
		"WEED_MASTER_VOLUME_GROWTH_COPY_1=1", // volumes are created one at a time
	}})
	return err
}

// reserve returns a port for a listener, and notes it and its socket for Close.
func (s *Server) reserve(listener string) (ports.Port, error) {
	port, err := ports.Reserve()
	if err == nil {
		s.ports = append(s.ports, port)
		s.sockets = append(s.sockets, fmt.Sprintf("/tmp/seaweedfs-%s-%d.sock", listener, port.Number()))
	}
	return port, err
}

func (s *Server) logName() string { return filepath.Join(s.dir, "weed.log") }

// waitReady creates the bucket, and writes an object twice. The first write creates a volume, after which
// SeaweedFS 4.18 delays all writes until it is 15 s old.
func (s *Server) waitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, step := range [][2]string{{http.MethodPut, ""}, {http.MethodPut, "/ready"}, {http.MethodPut, "/ready"}, {http.MethodDelete, "/ready"}} {
		for err := s.send(ctx, step[0], step[1]); err != nil; err = s.send(ctx, step[0], step[1]) {
			select {
			case <-time.After(50 * time.Millisecond):
				continue
			case <-s.process.Exited():
				err = fmt.Errorf("it ended with code %d", s.process.Code())
			case <-ctx.Done():
			}
			log, _ := os.ReadFile(s.logName()) // it only explains the error
			return fmt.Errorf("%w: %s", err, log)
		}
	}
	return nil
}

// send sends a request for a path in the bucket. The path is also the body.
func (s *Server) send(ctx context.Context, method, path string) error {
	request, err := http.NewRequestWithContext(ctx, method, "http://"+s.endpoint+"/"+bucketName+path, strings.NewReader(path))
	if err != nil {
		return err
	}
	response, err := s.roundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode >= http.StatusMultipleChoices && response.StatusCode != http.StatusConflict { // an earlier attempt has created the bucket
		return fmt.Errorf("%s %s: %s: %s", method, request.URL, response.Status, text)
	}
	return err
}

// roundTrip signs and sends a request.
func (s *Server) roundTrip(request *http.Request) (*http.Response, error) {
	request.Header.Set("X-Amz-Date", time.Now().UTC().Format("20060102T150405Z"))
	request.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	request.Header.Set("Authorization", s.keys.authorization(request, []string{"host", "x-amz-content-sha256", "x-amz-date"}))
	return s.transport.RoundTrip(request)
}

// Address returns s3://BUCKET/prefix.
func (s *Server) Address(prefix string) string { return "s3://" + bucketName + "/" + prefix }

// Close ends the server and deletes its data.
func (s *Server) Close() error {
	if s.process != nil {
		s.process.Kill()
	}
	s.transport.CloseIdleConnections()
	for _, socket := range s.sockets {
		_ = os.Remove(socket) // not each port has one
	}
	s.sockets = nil // their names go with the ports
	for _, port := range s.ports {
		port.Release()
	}
	return os.RemoveAll(s.dir)
}
