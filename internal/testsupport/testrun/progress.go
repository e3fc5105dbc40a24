package main

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// maxSilence is the longest time without a line of output.
const maxSilence = 20 * time.Second

// console is the output of a run. It knows when it was last written to.
type console struct {
	mu        sync.Mutex
	out       io.Writer
	lastWrite time.Time
}

func (c *console) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastWrite = time.Now()
	return c.out.Write(p)
}

func (c *console) silence() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.lastWrite)
}

// showProgress prints the title of some work, does it, and prints its status whenever it has been silent for long.
func (c *console) showProgress(title string, work func() error, status func() string) error {
	fmt.Fprintf(c, "\n==> %s\n", title)
	start, done := time.Now(), make(chan error)
	go func() { done <- work() }()
	for {
		select {
		case err := <-done:
			return err
		case <-time.After(maxSilence - c.silence()):
			if c.silence() >= maxSilence {
				fmt.Fprintf(c, "    %v: %s\n", time.Since(start).Round(time.Second), status())
			}
		}
	}
}

// stillRunning is the status of work whose progress is unknown.
func stillRunning() string { return "still running" }
