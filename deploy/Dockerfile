# An image that runs `harmonydb host` with your rules. Build it in the folder of your app, which has
# package.json, package-lock.json and rules.ts:
#
#   docker build -f deploy/Dockerfile -t my-app .
#
# For a private registry, add --secret id=npmrc,src=.npmrc. That file does not get into the image.

# The full image has git, which npm needs for a dependency with a git URL.
FROM node:26-bookworm AS install
WORKDIR /app
COPY . .
RUN node deploy/check-context.mjs
RUN --mount=type=secret,id=npmrc,target=/app/.npmrc npm ci --omit=dev

FROM node:26-bookworm-slim
WORKDIR /app
COPY --from=install /app .
RUN install -d -o node -g node /data
ENV NODE_ENV=production PATH=/app/node_modules/.bin:$PATH
# The user `node`. Kubernetes needs the number to see that it is not root.
USER 1000
VOLUME /data
EXPOSE 8787
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s \
  CMD ["node", "-e", "fetch(`http://127.0.0.1:${process.env.PORT || 8787}/ready`).then(answer => process.exit(answer.ok ? 0 : 1))"]

# Neither a shell nor npx is in between, so the host itself gets SIGTERM. The key comes from
# HARMONYDB_HOST_KEY, and another port from PORT.
ENTRYPOINT ["harmonydb"]
CMD ["host", "--dir=/data/rooms", "--rules=rules.ts", "--host=0.0.0.0"]
