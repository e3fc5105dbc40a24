package httpapi_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/httpapi"
)

// The server requests a body, with 100 Continue, when it begins to read it.
func TestLargeBodies_OfOneCallerAreReadInTurn(t *testing.T) {
	bubble.Run(t, testLargeBodies_OfOneCallerAreReadInTurn)
}
func testLargeBodies_OfOneCallerAreReadInTurn(t *testing.T) {
	w := begin(t, withAccess(httpapi.ReadsTeam))
	const spec = `{"kind":"batch","command":"work","resources":{"cpus":0.1,"memory":"64MiB"}}`
	heavy, light := w.token("deployer", "heavy"), w.token("deployer", "light")
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/heavy/prod/work", spec, heavy).status)
	require.Equal(t, http.StatusCreated, w.do("PUT", "/v1/jobs/light/prod/work", spec, light).status)
	body := `{"runs":[{}]}` + strings.Repeat(" ", 500<<10)

	const requests = 5
	requested, statuses := make(chan net.Conn, requests), make(chan int, requests)
	for range requests {
		conn, err := bubble.Dial(strings.TrimPrefix(w.url, "http://"))
		require.NoError(t, err)
		defer conn.Close()
		_, err = fmt.Fprintf(conn, "POST /v1/jobs/heavy/prod/work/runs HTTP/1.1\r\nHost: %s\r\n%s\r\n"+
			"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n", conn.RemoteAddr(), heavy, len(body))
		require.NoError(t, err)
		go func() {
			for lines := bufio.NewReader(conn); ; requested <- conn {
				resp, err := http.ReadResponse(lines, nil)
				if err != nil {
					statuses <- 0
					return
				}
				resp.Body.Close()
				if resp.StatusCode != http.StatusContinue {
					statuses <- resp.StatusCode
					return
				}
			}
		}()
	}
	for range requests {
		conn := <-requested
		require.Equal(t, http.StatusOK, w.do("POST", "/v1/jobs/light/prod/work/runs", body, light).status)
		require.Equal(t, http.StatusOK, w.do("POST", "/v1/jobs/heavy/prod/work/runs", `{"runs":[{}]}`, heavy).status)
		require.Empty(t, requested, "a second body is read while the first has not arrived")
		_, err := io.WriteString(conn, body)
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, <-statuses)
	}

	chunked, err := http.NewRequest("POST", w.url+"/v1/jobs/heavy/prod/work/runs",
		io.MultiReader(strings.NewReader(body)))
	require.NoError(t, err)
	chunked.Header.Set("Authorization", strings.TrimPrefix(heavy, "Authorization: "))
	resp, err := http.DefaultClient.Do(chunked)
	require.NoError(t, err)
	defer resp.Body.Close()
	require.Equal(t, http.StatusOK, resp.StatusCode, "a body of unknown length arrives whole")
}
