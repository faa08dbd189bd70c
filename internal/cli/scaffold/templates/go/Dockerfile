# docker build -t RELEASE:1 .
# If go.mod points to a checkout, run "go mod vendor" first.
FROM --platform=$BUILDPLATFORM golang:1.26 AS build
ARG TARGETARCH
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath -ldflags=-s -o image/program .
RUN mkdir /empty

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# The zones for time.LoadLocation. In /usr/share/zoneinfo, they would let TZ change time.Local under open runs.
COPY --from=build /usr/local/go/lib/time/zoneinfo.zip /zoneinfo.zip
ENV ZONEINFO=/zoneinfo.zip
COPY --from=build --chown=65532:65532 /empty /data
COPY --from=build --chown=65532:65532 /empty /tmp
COPY --from=build /src/image/program /program
USER 65532:65532
WORKDIR /data
VOLUME /data
EXPOSE 7070 7071
ENTRYPOINT ["/program"]
CMD ["serve", "--listen", ":7070"]
