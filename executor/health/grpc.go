package health

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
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

// maxTimeoutValue is the largest number in the header grpc-timeout.
const maxTimeoutValue = 99_999_999

// The wire types of Protocol Buffers, in the low bits of a field's tag.
const (
	wireTypeMask = 7
	wireVarint   = 0
	wireFixed64  = 1
	wireBytes    = 2
	wireFixed32  = 5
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
		{"grpc-timeout", fmt.Sprintf("%dm", min(c.timeout.Milliseconds(), maxTimeoutValue))},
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
		return fmt.Errorf("status %s%s", code, formatOutput(cmp.Or(message, header["grpc-message"])))
	}
}

// servingError returns an error unless a response has the status SERVING.
func servingError(body []byte) error {
	if len(body) < prefixLen || body[0] != 0 || int(binary.BigEndian.Uint32(body[1:])) != len(body)-prefixLen {
		return errors.New("the response is not one uncompressed message")
	}
	status, err := readStatus(bytes.NewBuffer(body[prefixLen:]))
	if err != nil {
		return errors.New("the response is not a HealthCheckResponse")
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

// readStatus returns the status in a HealthCheckResponse. Unknown fields may come before and after it.
func readStatus(message *bytes.Buffer) (status uint64, err error) {
	for message.Len() > 0 {
		tag, err := binary.ReadUvarint(message)
		if err != nil {
			return 0, err
		}
		var value, length uint64
		switch tag & wireTypeMask {
		case wireVarint:
			value, err = binary.ReadUvarint(message)
		case wireBytes:
			length, err = binary.ReadUvarint(message)
		case wireFixed64:
			length = 8
		case wireFixed32:
			length = 4
		default:
			err = errors.ErrUnsupported
		}
		if err != nil || length > uint64(message.Len()) {
			return 0, cmp.Or(err, io.ErrUnexpectedEOF)
		}
		message.Next(int(length))
		if tag == statusTag {
			status = value
		}
	}
	return status, nil
}
