/** `12,400` */
export const formatCount = (count: number): string => count.toLocaleString("en-US");
