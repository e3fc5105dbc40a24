package client_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// freezesAfterHeader is a scheduler that freezes while it serves a stream.
func freezesAfterHeader(w http.ResponseWriter, r *http.Request) {
	http.NewResponseController(w).Flush()
	frozen(w, r)
}

// quietTask serves, without heartbeats, the log of a task that writes its second and last line after an hour.
func quietTask() http.HandlerFunc {
	began := time.Now()
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/healthz" {
			return
		}
		place, _ := strconv.Atoi(r.URL.Query().Get("after"))
		if place == 2 { // the client has reconnected just as the last line arrived
			return
		}
		if place == 0 && r.URL.Query().Get("lines") != "0" {
			fmt.Fprintln(w, `{"place":"1","line":"first"}`)
		}
		http.NewResponseController(w).Flush()
		select {
		case <-time.After(time.Until(began.Add(time.Hour))):
			fmt.Fprintln(w, `{"place":"2","line":"last"}`)
		case <-r.Context().Done():
		}
	}
}

func followLog(t *testing.T, c *client.Client, lines int) (all []string, err error) {
	log, err := c.ReadLog(t.Context(), "task", client.LogOptions{Lines: lines, Follow: true})
	require.NoError(t, err)
	defer log.Close()
	for {
		line, err := log.Next()
		if err != nil {
			return all, err
		}
		all = append(all, line.Line)
	}
}

func TestFollow_OutlastsAQuietTask(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		for lines, want := range map[int][]string{-1: {"first", "last"}, 0: {"last"}} {
			got, err := followLog(t, balancedOver(t, quietTask()), lines)
			require.Equal(t, io.EOF, err)
			require.Equal(t, want, got)
		}
		file, err := balancedOver(t, quietTask()).FollowFile(t.Context(), "task", "file", 0)
		require.NoError(t, err)
		defer file.Close()
		content, err := io.ReadAll(file)
		require.NoError(t, err)
		require.Contains(t, string(content), "last")
	})
}

func TestFollow_LeavesAFrozenSchedulerBehindALoadBalancer(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		got, err := followLog(t, balancedOver(t, freezesAfterHeader, quietTask()), -1)
		require.Equal(t, io.EOF, err)
		require.Equal(t, []string{"first", "last"}, got)
	})
}

func TestFollow_GivesUpOnAFrozenScheduler(t *testing.T) {
	for name, follow := range map[string]func(*testing.T, *client.Client) error{
		"log": func(t *testing.T, c *client.Client) error {
			_, err := followLog(t, c, -1)
			return err
		},
		"log from its end": func(t *testing.T, c *client.Client) error {
			_, err := followLog(t, c, 0)
			return err
		},
		"job's log": func(t *testing.T, c *client.Client) error {
			log, err := c.ReadJobLog(t.Context(), "web/prod/shop", client.JobLogOptions{Follow: true})
			require.NoError(t, err)
			defer log.Close()
			_, err = log.Next()
			return err
		},
		"file": func(t *testing.T, c *client.Client) error {
			file, err := c.FollowFile(t.Context(), "task", "file", 0)
			require.NoError(t, err)
			defer file.Close()
			_, err = io.ReadAll(file)
			return err
		},
	} {
		bubble.RunSubtest(t, name, func(t *testing.T) {
			began := time.Now()
			err := follow(t, balancedOver(t, freezesAfterHeader, frozen, frozen, frozen))
			require.ErrorIs(t, err, io.ErrUnexpectedEOF)
			require.Less(t, time.Since(began), 2*time.Minute)
		})
	}
}
