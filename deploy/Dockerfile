# The context has a static binary named holdfast: the command, or your own program. It may also have LICENSES.txt.
FROM --platform=$BUILDPLATFORM alpine:3.22 AS files
RUN mkdir /empty && apk add --no-cache tzdata

FROM scratch
COPY --from=files /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
# The zones for time.LoadLocation. In /usr/share/zoneinfo, they would let TZ change time.Local under open runs.
COPY --from=files /usr/share/zoneinfo /zoneinfo
ENV ZONEINFO=/zoneinfo
COPY --from=files --chown=65532:65532 /empty /data
COPY --from=files --chown=65532:65532 /empty /tmp
COPY holdfast LICENSES.txt* /
USER 65532:65532
WORKDIR /data
VOLUME /data
EXPOSE 7070 7071
ENTRYPOINT ["/holdfast"]
CMD ["serve", "--listen", ":7070"]
