package httpapi_test

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
)

// bigSpec returns a spec with an environment of about env bytes.
func bigSpec(job string, env int) string {
	var vars []string
	for i := range env>>10 + 1 {
		vars = append(vars, fmt.Sprintf(`"E%d":%q`, i, strings.Repeat("x", min(env-i<<10, 1<<10))))
	}
	return fmt.Sprintf(
		`{"job":%q,"kind":"batch","command":"./work","resources":{"cpus":0.1,"memory":"64MiB"},"env":{%s}}`,
		job, strings.Join(vars, ","))
}

// A spec that is too big is rejected without any change. The error contains its size, the limit, and the fields that
// take the space.
func TestOversized_Spec(t *testing.T) { bubble.Run(t, testOversized_Spec) }
func testOversized_Spec(t *testing.T) {
	w := begin(t)
	at := w.engine.View().Index
	p := w.do("PUT", "/v1/jobs/etl/prod/big", bigSpec("etl/prod/big", 140<<10)).problem(http.StatusUnprocessableEntity)
	require.Len(t, p.Errors, 1)
	require.Regexp(t,
		`^the spec is 14\d\d\d\d bytes as canonical JSON: at most 131072 are allowed; the largest fields are env \(14\d{4} bytes\)`, p.Errors[0].Message)
	p = w.do("PUT", "/v1/jobs/etl/prod/big", bigSpec("etl/prod/big", 300<<10)).problem(http.StatusRequestEntityTooLarge)
	require.Regexp(t, `^the body of 3\d{5} bytes is longer than the 262144 bytes`, p.Detail)
	require.Equal(t, at, w.engine.View().Index)
	w.do("GET", "/v1/jobs/etl/prod/big", "").problem(http.StatusNotFound)
	w.put("etl/prod/big", bigSpec("etl/prod/big", 120<<10))
}

// A group of specs is rejected too if only their total is too big.
func TestOversized_Group(t *testing.T) { bubble.Run(t, testOversized_Group) }
func testOversized_Group(t *testing.T) {
	w := begin(t)
	group := func(n int) response {
		var specs []string
		for i := range n {
			specs = append(specs, bigSpec(fmt.Sprintf("etl/prod/big-%d", i), 100<<10))
		}
		return w.do("POST", "/v1/deploy-groups", `{"specs":[`+strings.Join(specs, ",")+`]}`)
	}
	at := w.engine.View().Index
	p := group(4).problem(http.StatusUnprocessableEntity)
	require.Len(t, p.Errors, 1)
	require.Equal(t, "body.specs", p.Errors[0].Location)
	require.Regexp(t, `^have 4\d{5} bytes as canonical JSON, and a group may have 327680`, p.Errors[0].Message)
	require.Equal(t, at, w.engine.View().Index)
	a := group(3)
	require.Less(t, a.status, 300, a.body)
}

// A rejected request gets a response even if the client, like this one, reads nothing while it sends, and even if the
// body's length is not declared.
func TestOversized_BodyGetsResponse(t *testing.T) { bubble.Run(t, testOversized_BodyGetsResponse) }
func testOversized_BodyGetsResponse(t *testing.T) {
	w := begin(t)
	const size = 20 << 20
	body := bytes.Repeat([]byte(" "), size)
	for path, status := range map[string]int{
		"/v1/jobs/web/devel/x/plan": 413, "/v1/jobs/web/devel/x/pause": 413, "/v1/nothing": 404,
	} {
		for _, framing := range []struct{ before, after string }{
			{fmt.Sprintf("Content-Length: %d\r\n\r\n", size), ""},
			{fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n", size), "\r\n0\r\n\r\n"},
		} {
			conn, err := bubble.Dial(w.api.Listener.Addr().String())
			require.NoError(t, err)
			defer conn.Close()
			head := "POST " + path + " HTTP/1.1\r\nHost: perigee\r\n" + framing.before
			_, err = (&net.Buffers{[]byte(head), body, []byte(framing.after)}).WriteTo(conn)
			require.NoError(t, err, path)
			resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
			require.NoError(t, err, path)
			require.Equal(t, status, resp.StatusCode, path)
		}
	}
}
