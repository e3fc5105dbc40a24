package doctor

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api/client"
)

// healthPath is a path at which every scheduler serves a tiny response, without authentication.
const healthPath = "/healthz"

// aliveBody is the response at healthPath.
const aliveBody = `{"alive":true}`

// checkAPI checks whether the API's address is free or in use by a scheduler. If it is free, the doctor itself
// listens there, so that other machines can test whether they reach it.
func (d *doctor) checkAPI(ctx context.Context) []Finding {
	address := d.Config.API.Listen
	listener, err := net.Listen("tcp", address)
	if err == nil {
		if tlsConfig := d.serverTLS(); tlsConfig != nil || d.Config.API.TLS.Cert == "" {
			d.setURLs(listener.Addr())
			d.serveStub(listener, tlsConfig)
		} else {
			_ = listener.Close() // the certificate must be corrected first
		}
		return []Finding{passed("%s is free; no scheduler runs here", address)}
	}
	if !errors.Is(err, syscall.EADDRINUSE) {
		return []Finding{d.listenFailure(err)}
	}
	if addr, err := net.ResolveTCPAddr("tcp", address); err == nil && d.isSchedulerListening(ctx) {
		if addr.IP == nil {
			addr.IP = net.IPv6unspecified // as listeners report it
		}
		d.setURLs(addr)
		d.schedulerRunning = true
		d.findToken(ctx)
		return []Finding{passed("a scheduler runs at %s", address)}
	}
	_, port, _ := net.SplitHostPort(address)
	return []Finding{failed(
		fmt.Sprintf("stop it, or choose another port for api.listen; `ss -ltnp sport = :%s` shows it", port),
		"another program uses api.listen %s", address)}
}

func (d *doctor) listenFailure(err error) Finding {
	advice := "correct api.listen"
	switch {
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		advice = "set api.listen to an address of this machine, or leave out the host to listen on all: :7300"
	case errors.Is(err, syscall.EACCES):
		advice = "choose a port from 1024 up for api.listen, " +
			"or give the service AmbientCapabilities=CAP_NET_BIND_SERVICE"
	}
	return failed(advice, "api.listen: %v", err)
}

// serveStub serves only healthPath on listener, in place of a scheduler.
func (d *doctor) serveStub(listener net.Listener, tlsConfig *tls.Config) {
	server := &http.Server{
		TLSConfig: tlsConfig, ReadHeaderTimeout: 10 * time.Second, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path != healthPath {
				http.Error(w,
					"no scheduler runs here: perigee doctor is checking this machine", http.StatusServiceUnavailable)
				return
			}
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, aliveBody)
		}),
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		if tlsConfig != nil {
			_ = server.ServeTLS(listener, "", "") // until the listener is closed
			return
		}
		_ = server.Serve(listener)
	}()
	d.closers = append(d.closers, closerFunc(func() error {
		err := server.Close()
		<-done
		return err
	}))
}

// isSchedulerListening reports whether a scheduler is using the API's address.
func (d *doctor) isSchedulerListening(ctx context.Context) bool {
	host, port, err := net.SplitHostPort(d.Config.API.Listen)
	if err != nil {
		return false
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	scheme := "http"
	if d.Config.API.TLS.Cert != "" {
		scheme = "https"
	}
	// The check of the public URL verifies the certificate.
	client := newDirectClient(&tls.Config{InsecureSkipVerify: true})
	defer client.CloseIdleConnections()
	return ping(ctx, client, scheme+"://"+net.JoinHostPort(host, port)+healthPath) == nil
}

type closerFunc func() error

func (c closerFunc) Close() error { return c() }

func (d *doctor) findToken(ctx context.Context) {
	client, err := d.peerClient()
	if err != nil || d.FindToken == nil {
		return // checkPublicURL reports the error
	}
	defer client.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(ctx, client.Timeout)
	defer cancel()
	d.token = d.FindToken(ctx, d.url, client.Transport)
}

// apiClient returns a client for the scheduler that runs here.
func (d *doctor) apiClient() (*client.Client, error) {
	peer, err := d.peerClient()
	if err != nil {
		return nil, err
	}
	return client.New(d.url, client.WithToken(d.token), client.WithHTTPClient(peer))
}
