//go:build unix

package livetest

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
)

// Nginx runs nginx on a listener, with the directives of a server block, until stop or the end of the
// test. It skips the test if nginx is not installed.
func Nginx(t testing.TB, listener net.Listener, directives string) (stop func()) {
	t.Helper()
	return runNginx(t, listener, "", "", directives)
}

// NginxWithUpstream is Nginx with the upstream "servers", whose addresses take turns.
func NginxWithUpstream(t testing.TB, listener net.Listener, addresses []string, directives string) (stop func()) {
	t.Helper()
	return runNginx(t, listener, "upstream servers { server "+strings.Join(addresses, "; server ")+"; }", "", directives)
}

// NginxWithTLS is Nginx with a certificate and its key, which are files in PEM.
func NginxWithTLS(t testing.TB, listener net.Listener, certificate, key, directives string) (stop func()) {
	t.Helper()
	return runNginx(t, listener, "", " ssl", fmt.Sprintf("ssl_certificate %q; ssl_certificate_key %q;\n%s", certificate, key, directives))
}

func runNginx(t testing.TB, listener net.Listener, upstream, listenParameters, directives string) (stop func()) {
	t.Helper()
	program, err := exec.LookPath("nginx")
	if err != nil {
		t.Skip("nginx is not installed; Debian has it in the package nginx-light")
	}
	check := func(err error) {
		if err != nil {
			t.Fatalf("start nginx: %v", err)
		}
	}
	port, err := listener.(*net.TCPListener).File()
	check(err)
	defer port.Close()
	config := "daemon off; pid pid; error_log stderr; events {} http { access_log off;" +
		"client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;"
	config += upstream + fmt.Sprintf("server { listen %s%s;\n%s}}", listener.Addr(), listenParameters, directives)
	if os.Getuid() == 0 {
		config = "user root;" + config // another user cannot write large bodies to the directory
	}
	dir := t.TempDir()
	check(os.WriteFile(filepath.Join(dir, "nginx.conf"), []byte(config), 0o600))
	check(syscall.SetNonblock(int(port.Fd()), true))
	nginx := exec.Command(program, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	nginx.Env, nginx.ExtraFiles, nginx.Stderr = []string{"NGINX=3;"}, []*os.File{port}, t.Output() // it inherits the listener
	check(nginx.Start())
	stop = sync.OnceFunc(func() {
		_ = nginx.Process.Signal(syscall.SIGTERM) // which also ends its worker
		_ = nginx.Wait()
	})
	t.Cleanup(stop)
	return stop
}
