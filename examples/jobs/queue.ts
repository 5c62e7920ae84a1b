// What add.ts and worker.ts share. Only the URL is different from an app that uses Redis.
const { INSI_API_KEY, REDIS_URL = `redis://:${INSI_API_KEY}@localhost:6379/0` } = process.env

export const queueName = 'pages'
export const connection = { url: REDIS_URL }
