// The app of examples/shop. It records each visit in PostgreSQL, and responds with the name of its build.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

// build is set with -ldflags "-X main.build=NAME".
var build = "unnamed"

func main() {
	if err := run(strings.Join(os.Args[1:], " ")); err != nil {
		log.Fatal(err)
	}
}

func run(command string) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	config, err := pgxpool.ParseConfig("")
	if err != nil {
		return err
	}
	config.BeforeConnect = findDatabase
	db, err := pgxpool.NewWithConfig(ctx, config)
	if err != nil {
		return err
	}
	defer db.Close()
	switch command {
	case "migrate":
		_, err := db.Exec(ctx, "CREATE TABLE IF NOT EXISTS visits (at timestamptz DEFAULT now(), build text)")
		return err
	case "serve":
		return serve(ctx, db)
	}
	return errors.New("the argument must be migrate or serve")
}

// findDatabase reads the database's current address, for each new connection. Perigee keeps the file up to date.
func findDatabase(_ context.Context, c *pgx.ConnConfig) error {
	url, err := os.ReadFile("db.url")
	if err != nil {
		return err
	}
	if len(url) == 0 {
		return errors.New("the database has no ready instance")
	}
	current, err := pgx.ParseConfig(strings.TrimSpace(string(url)))
	if err != nil {
		return err
	}
	*c = *current
	return nil
}

// serve responds to requests until ctx ends, and then finishes those that are open.
func serve(ctx context.Context, db *pgxpool.Pool) error {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
	mux.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		if _, err := db.Exec(r.Context(), "INSERT INTO visits (build) VALUES ($1)", build); err != nil {
			log.Print(err)
			http.Error(w, "the database is not available", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, build)
	})
	server := &http.Server{Addr: ":" + os.Getenv("PORT_HTTP"), Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	failed := make(chan error, 1)
	go func() { failed <- server.ListenAndServe() }()
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return server.Shutdown(context.Background())
	}
}
