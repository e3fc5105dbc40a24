package dev

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path"
	"strings"

	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/devcluster/docker"
)

// executorRoutes is the prefix of the routes for executors. Each requires a key that only its executor has.
const executorRoutes = "/v1/executor/"

func (o *Options) findDocker(ctx context.Context) (err error) {
	if !o.Docker {
		return nil
	}
	o.engine, o.bridge, err = docker.Find(ctx)
	if err != nil {
		return fmt.Errorf("--docker: %w", err)
	}
	// Only loopback bypasses an HTTP proxy by default.
	return os.Setenv("NO_PROXY", o.executorHost()+","+cmp.Or(os.Getenv("NO_PROXY"), os.Getenv("no_proxy")))
}

// executorHost returns an address of this machine that all executors reach.
func (o *Options) executorHost() string {
	if o.Docker {
		return o.bridge.Addr().String()
	}
	return "127.0.0.1"
}

// gateway is the scheduler's public URL on Docker's bridge, whose containers cannot reach loopback. It forwards only
// the routes for executors, because the others need no token.
type gateway struct {
	api      *url.URL
	listener net.Listener
	proxy    *httputil.ReverseProxy
}

// openGateway opens the gateway, and configures the scheduler for Docker.
func (o *Options) openGateway(c *config.Server, log *slog.Logger) (*gateway, error) {
	// The scheduler reports only its public URL, so a free port for the API is chosen here.
	probe, err := net.Listen("tcp", c.API.Listen)
	if err != nil {
		return nil, fmt.Errorf("--api-listen: %w", err)
	}
	defer probe.Close()
	g := &gateway{}
	g.api, err = url.Parse(c.API.URL(probe.Addr()))
	if err != nil {
		return nil, err
	}
	// With the API's port, executors that outlive a kill -9 find the gateway again.
	g.listener, err = net.Listen("tcp", net.JoinHostPort(o.executorHost(), g.api.Port()))
	if err != nil {
		g.listener, err = net.Listen("tcp", net.JoinHostPort(o.executorHost(), "0"))
		if err != nil {
			return nil, fmt.Errorf("listen on Docker's bridge: %w", err)
		}
	}
	g.proxy = httputil.NewSingleHostReverseProxy(g.api)
	g.proxy.ErrorLog = slog.NewLogLogger(log.With("part", "gateway").Handler(), slog.LevelWarn)
	c.API.Listen, c.API.PublicURL = probe.Addr().String(), "http://"+g.listener.Addr().String()
	c.Images.Containerizers = cmp.Or(c.Images.Containerizers, "docker,mesos")
	return g, nil
}

func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if p := r.URL.Path; strings.HasPrefix(p, executorRoutes) && p == path.Clean(p) {
		g.proxy.ServeHTTP(w, r)
		return
	}
	// Links to the web interface contain the public URL, and work in a browser on this machine.
	http.Redirect(w, r, g.api.String()+r.URL.RequestURI(), http.StatusTemporaryRedirect)
}
