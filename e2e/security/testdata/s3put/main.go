// Command s3put writes an empty object to a URL, with the default credentials of AWS's SDK, and prints the result.
package main

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
	"github.com/aws/aws-sdk-go-v2/config"
)

func main() {
	if err := put(context.Background(), os.Args[1]); err != nil {
		fmt.Println(err)
	}
}

// onlyServerOf is a client for the server of one URL, so that the SDK cannot fall back to AWS's own endpoints.
type onlyServerOf string

func (url onlyServerOf) Do(r *http.Request) (*http.Response, error) {
	if !strings.HasPrefix(string(url), "http://"+r.URL.Host+"/") {
		return nil, fmt.Errorf("%s is not the test's server", r.URL.Host)
	}
	return http.DefaultClient.Do(r)
}

func put(ctx context.Context, url string) error {
	cfg, err := config.LoadDefaultConfig(ctx, config.WithHTTPClient(onlyServerOf(url)))
	if err != nil {
		return err
	}
	keys, err := cfg.Credentials.Retrieve(ctx)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, url, nil)
	if err != nil {
		return err
	}
	const payload = "UNSIGNED-PAYLOAD"
	req.Header.Set("X-Amz-Content-Sha256", payload)
	if err := v4.NewSigner().SignHTTP(ctx, keys, req, payload, "s3", cfg.Region, time.Now()); err != nil {
		return err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	fmt.Println(keys.Source, resp.Status)
	return resp.Body.Close()
}
