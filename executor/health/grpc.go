package health

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/perigee-sched/perigee/api"
)

// The messages of grpc.health.v1 have one field each.
const (
	serviceTag = 1<<3 | 2 // HealthCheckRequest.service, a string
	statusTag  = 1 << 3   // HealthCheckResponse.status, an enum
	prefixLen  = 5        // before each message: whether it is compressed, and its length
)

func (c *Checker) useGRPC(g api.GRPCCheck) error {
	address, err := c.address(g.Port)
	if err != nil {
		return err
	}
	scheme := "http"
	if g.TLS {
		scheme = "https"
	}
	message := append(binary.AppendUvarint([]byte{serviceTag}, uint64(len(g.Service))), g.Service...)
	request := encodeHTTP2([][2]string{
		{":method", "POST"}, {":scheme", scheme}, {":authority", address}, {":path", "/grpc.health.v1.Health/Check"},
		{"content-type", "application/grpc"}, {"te", "trailers"}, {"user-agent", "perigee-executor"},
	}, append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...))
	target := strings.TrimSpace(address + " " + g.Service)
	c.check = func(ctx context.Context) Result {
		if err := c.checkGRPC(ctx, address, g.TLS, request); err != nil {
			return Result{Err: fmt.Errorf("gRPC %s: %w", target, rootCause(ctx, err))}
		}
		return Result{}
	}
	return nil
}

func (c *Checker) checkGRPC(ctx context.Context, address string, useTLS bool, request []byte) error {
	conn, err := c.dial(ctx, address)
	if err == nil && useTLS {
		conn, err = startTLS(ctx, conn, "localhost", "h2")
	}
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	resp, err := roundTripHTTP2(conn, request)
	if err != nil {
		return err
	}
	return cmp.Or(callError(resp.header), servingError(resp.body))
}

// callError returns the failure in the headers and trailers of a response, if any.
func callError(header map[string]string) error {
	switch code := header["grpc-status"]; code {
	case "0":
		return nil
	case "":
		return fmt.Errorf("the response is not gRPC: HTTP status %s", header[":status"])
	case "5":
		return errors.New("NOT_FOUND: the server does not know this service")
	case "12":
		return errors.New("UNIMPLEMENTED: register grpc.health.v1.Health in the server")
	default:
		message, _ := url.PathUnescape(header["grpc-message"])
		return fmt.Errorf("status %s%s", code, formatBody(strings.NewReader(cmp.Or(message, header["grpc-message"]))))
	}
}

// servingError returns an error unless a response has the status SERVING.
func servingError(body []byte) error {
	if len(body) < prefixLen || body[0] != 0 || int(binary.BigEndian.Uint32(body[1:])) != len(body)-prefixLen {
		return errors.New("the response is not one uncompressed message")
	}
	status := byte(0)
	if message := body[prefixLen:]; len(message) >= 2 && message[0] == statusTag {
		status = message[1]
	}
	switch status {
	case 1:
		return nil
	case 2:
		return errors.New("NOT_SERVING")
	case 3:
		return errors.New("SERVICE_UNKNOWN")
	}
	return errors.New("UNKNOWN")
}
