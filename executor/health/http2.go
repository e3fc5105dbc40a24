package health

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"golang.org/x/net/http2/hpack"
)

// The executor is built without an HTTP/2 client, to save memory. A check needs little of RFC 9113: it has one stream
// on its own connection, and stays within the initial flow-control windows.

const (
	clientPreface   = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
	maxFrameSize    = 16 << 10
	headerTableSize = 4096
	requestStream   = 1

	frameData         = 0
	frameHeaders      = 1
	frameReset        = 3
	frameSettings     = 4
	framePing         = 6
	frameGoAway       = 7
	frameContinuation = 9

	flagAck        = 0x01
	flagEndStream  = 0x01
	flagEndHeaders = 0x04
	flagPadded     = 0x08
	flagPriority   = 0x20
)

var errNotHTTP2 = errors.New("no valid HTTP/2 response: check the port, and whether it needs tls")

type frame struct {
	kind, flags byte
	stream      uint32
	payload     []byte
}

func (f frame) appendTo(b []byte) []byte {
	b = append(binary.BigEndian.AppendUint32(b, uint32(len(f.payload))<<8|uint32(f.kind)), f.flags)
	return append(binary.BigEndian.AppendUint32(b, f.stream), f.payload...)
}

// readFrame returns the next frame, without its padding and priority.
func readFrame(r io.Reader) (frame, error) {
	var h [9]byte
	_, err := io.ReadFull(r, h[:])
	from, to := 0, int(binary.BigEndian.Uint32(h[:])>>8)
	if err != nil || to > maxFrameSize {
		return frame{}, errNotHTTP2
	}
	f := frame{h[3], h[4], binary.BigEndian.Uint32(h[5:]), make([]byte, to)}
	_, err = io.ReadFull(r, f.payload)
	if f.kind <= frameHeaders && f.flags&flagPadded != 0 && to > 0 {
		from, to = 1, to-int(f.payload[0])
	}
	if f.kind == frameHeaders && f.flags&flagPriority != 0 {
		from += 5
	}
	if err != nil || from > to {
		return frame{}, errNotHTTP2
	}
	f.payload = f.payload[from:to]
	return f, nil
}

// encodeHTTP2 returns the start of a connection with one request. The header and the body must each fit in a frame.
func encodeHTTP2(header [][2]string, body []byte) []byte {
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	for _, h := range header {
		_ = encoder.WriteField(hpack.HeaderField{Name: h[0], Value: h[1]}) // a buffer does not fail
	}
	b := frame{kind: frameSettings}.appendTo([]byte(clientPreface))
	b = frame{frameHeaders, flagEndHeaders, requestStream, block.Bytes()}.appendTo(b)
	return frame{frameData, flagEndStream, requestStream, body}.appendTo(b)
}

type http2Response struct {
	header map[string]string // including trailers
	body   []byte
}

// roundTripHTTP2 sends a result of encodeHTTP2, and reads the response.
func roundTripHTTP2(conn io.ReadWriter, request []byte) (http2Response, error) {
	resp := http2Response{header: map[string]string{}}
	decoder := hpack.NewDecoder(headerTableSize, func(f hpack.HeaderField) { resp.header[f.Name] = f.Value })
	limited := io.LimitReader(conn, maxResponse)
	_, err := conn.Write(request)
	for ended, inHeader := false, false; err == nil && (!ended || inHeader); {
		var f frame
		f, err = readFrame(limited)
		if err != nil {
			break
		}
		ended = ended || f.kind <= frameHeaders && f.flags&flagEndStream != 0
		switch f.kind {
		case frameData:
			resp.body = append(resp.body, f.payload...)
		case frameHeaders, frameContinuation:
			inHeader = f.flags&flagEndHeaders == 0
			_, err = decoder.Write(f.payload)
			if err == nil && !inHeader {
				err = decoder.Close()
			}
		default:
			err = handleControl(conn, f)
		}
	}
	return resp, err
}

// handleControl handles a frame that is not part of the response.
func handleControl(w io.Writer, f frame) (err error) {
	switch {
	case f.kind == frameSettings && f.flags&flagAck == 0:
		_, err = w.Write(frame{kind: frameSettings, flags: flagAck}.appendTo(nil))
	case f.kind == framePing && f.flags&flagAck == 0:
		_, err = w.Write(frame{kind: framePing, flags: flagAck, payload: f.payload}.appendTo(nil))
	case f.kind == frameReset && len(f.payload) == 4:
		err = fmt.Errorf("the server reset the stream with error code %d", binary.BigEndian.Uint32(f.payload))
	case f.kind == frameGoAway && len(f.payload) >= 8 && binary.BigEndian.Uint32(f.payload) < requestStream:
		err = fmt.Errorf("the server sent GOAWAY with error code %d", binary.BigEndian.Uint32(f.payload[4:]))
	}
	return err
}
